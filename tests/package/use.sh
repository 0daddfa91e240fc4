#!/usr/bin/env bash
# Uses the installed package from an empty directory: the demo, then a node that joins the service.
set -euxo pipefail
cd "$(mktemp -d)"
trap 'kill $(jobs -p); wait' EXIT

# A slim container has no root certificates.
export SSL_CERT_DIR=$PWD/no-certificates
mkdir "$SSL_CERT_DIR"
unset SSL_CERT_FILE

zgrep -c 'OSIER TOPIC JOIN' /usr/share/man/man1/osier.1.gz
bash -c '. /usr/share/bash-completion/completions/osier && complete -p osier'
osier demo

until_running() {
  timeout 60 sh -c "until test -s $1/run.json; do sleep 0.1; done"
}

# No systemd runs here, so start the unit's command as the unit's user.
unit=/lib/systemd/system/osier.service
user=$(sed -n 's/^User=//p' $unit)
read -ra start < <(sed -n 's/^ExecStart=//p' $unit)
as_service=(setpriv --reuid "$user" --regid "$user" --clear-groups --reset-env)
"${as_service[@]}" "${start[@]}" &
until_running /var/lib/osier
service=("${as_service[@]}" osier --config /etc/osier/osier.toml)
echo 'hello world' | "${service[@]}" publish lobby --lines

osier --data-dir joiner topic join "$("${service[@]}" topic ticket lobby)"
osier --data-dir joiner run --listen-p2p 127.0.0.1:0 &
until_running joiner
timeout 60 osier --data-dir joiner watch lobby --until-synced
test "$(osier --data-dir joiner export lobby)" = 'hello world'

# A member reads a bucket from a web server.
osier --data-dir uploader topic new notes
osier --data-dir uploader publish notes --text 'from the bucket'
osier --data-dir uploader archive notes "$PWD/bucket"
cat >nginx.conf <<SETTINGS
daemon off;
user root;
events {}
http { server { listen 127.0.0.1:8080; root $PWD; } }
SETTINGS
nginx -c "$PWD/nginx.conf" &
timeout 60 bash -c 'until : </dev/tcp/127.0.0.1/8080; do sleep 0.1; done'
osier --data-dir joiner topic join "$(osier --data-dir uploader topic ticket notes)" --bucket http://127.0.0.1:8080/bucket
timeout 60 sh -c 'until osier --data-dir joiner export notes | grep "from the bucket"; do sleep 0.5; done'
