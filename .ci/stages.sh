# shellcheck shell=bash
# Runs the stages of .ci/run and .ci/long, and adds up their results.

logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
passed=0 failed=0 skipped=0

# CI installs the foreign clients, so a test that lacks one fails. It does not skip.
export AMQP_CLIENTS_REQUIRED=1

# Runs a command, and records how long it took. Its failure counts as one failed test.
stage() {
  local start=$SECONDS code=0 outcome=took
  "$@" || code=$? outcome="failed after"
  echo "$* $outcome $((SECONDS - start)) s" >>"$logs/stages"
  ((code == 0)) || failed=$((failed + 1))
  return "$code"
}

# Runs a command that ends with the totals of its tests, and adds them. A command that prints none has failed.
tests() {
  local code=0 totals
  stage "$@" 2>&1 | tee "$logs/output" || code=1
  read -ra totals < <(grep -aE '^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$' "$logs/output" | tail -n 1) || code=1
  grep -a '^failed: ' "$logs/output" >>"$logs/stages"
  passed=$((passed + ${totals[0]:-0}))
  failed=$((failed + (${totals[2]:-0} > 0 ? ${totals[2]:-0} : code)))
  skipped=$((skipped + ${totals[4]:-0}))
}

# Prints the summary, and exits.
finish() {
  cat "$logs/stages"
  echo "all stages took $SECONDS s"
  echo "$passed passed, $failed failed, $skipped skipped"
  exit $((passed == 0 || failed > 0))
}
