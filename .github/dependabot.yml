version: 2
updates:
  - package-ecosystem: npm
    directories: ["/", "/tools/node", "/tools/toolchain"]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      compatible:
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    groups:
      actions:
        patterns: ["*"]
  - package-ecosystem: docker
    directory: /deploy/docker
    schedule: { interval: weekly }
