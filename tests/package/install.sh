#!/usr/bin/env bash
# Installs the Debian package from the directory $1 into a minimal root, and runs use.sh there.
set -euo pipefail

(cd "$1" && sha256sum --check SHA256SUMS)
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "$VERSION_CODENAME")

# The network namespace has only loopback, so the shipped settings expose nothing.
# shellcheck disable=SC2016 # mmdebstrap passes the root to its hooks as $1.
mmdebstrap --variant=essential --include=adduser \
  --customize-hook="upload '$(echo "$1"/osier_*.deb)' /osier.deb" \
  --customize-hook="upload '$(dirname "$0")/use.sh' /use.sh" \
  --customize-hook='chroot "$1" dpkg --install /osier.deb' \
  --customize-hook='unshare --net sh -c "ip link set lo up && chroot \"$1\" bash /use.sh"' \
  --customize-hook='chroot "$1" dpkg --purge osier' \
  --customize-hook='test -s "$1/var/lib/osier/store.redb"' \
  "$release" /dev/null
