#!/usr/bin/env bash
# Installs the Debian package from the directory $1 into a minimal root, as the deployment guide says,
# and uses it there.
set -euo pipefail

(cd "$1" && sha256sum --check SHA256SUMS)
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
here=$(realpath "$(dirname "$0")")
guides=$here/../../docs/guide

# The network namespace has only loopback, so the shipped settings expose nothing.
# shellcheck disable=SC2016 # mmdebstrap passes the root to its hooks as $1.
mmdebstrap --variant=apt --include=adduser,sudo,nginx-light,openssl \
  --customize-hook='mkdir -p "$1/checkout/target/dist"' \
  --customize-hook="copy-in '$(echo "$1"/osier_*.deb)' /checkout/target/dist" \
  --customize-hook="copy-in '$here/guide.sh' '$here/use.sh' '$here/../browser/support/events.jsonl' /" \
  --customize-hook="copy-in '$guides/public-relay.md' '$guides/import.md' '$guides/deploy.md' /" \
  --customize-hook='unshare --net sh -c "ip link set lo up && chroot \"$1\" bash /guide.sh"' \
  --customize-hook='unshare --net sh -c "ip link set lo up && chroot \"$1\" bash /use.sh"' \
  --customize-hook='chroot "$1" dpkg --purge osier' \
  --customize-hook='test -s "$1/var/lib/osier/store.redb"' \
  "$release" /dev/null
