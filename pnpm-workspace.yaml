packages:
  - packages/*
  - apps/*
  - bench
  - e2e
  - e2e/harness
  - examples

# Every package's tests use the harness, which starts the gateway. A dependency on it would therefore be a cycle.
publicHoistPattern:
  - "@amqp/harness"

# No dependency may run an install script; `pnpm install` fails when one wants to.
strictDepBuilds: true
allowBuilds:
  # Its script only asks for donations.
  core-js-pure: false
  # Its script only warns of a careless version range.
  protobufjs: false
  # Its script only puts the program where it starts a little faster.
  esbuild: false
  # Its script only checks that its native part, an optional dependency, is installed.
  unrs-resolver: false
  # Its script only builds from source on request.
  "@parcel/watcher": false
# scripts/run.mjs brings the pinned pnpm; pnpm must not go looking for another.
pmOnFail: ignore
# It also decides what is installed: `npm start` leaves out the development tools.
verifyDepsBeforeRun: false

# The tests give their connections to the KV client, so it must have the same version of the core.
overrides:
  "@nats-io/kv>@nats-io/jetstream": 3.5.0
  "@nats-io/kv>@nats-io/nats-core": 3.5.0
