#!/usr/bin/env bash
# Runs the commands and settings of the guides for a server as they are printed, and leaves a fresh installation.
# systemd and strfry have stand-ins. The container and Prometheus are not tested.
set -euxo pipefail
shopt -s expand_aliases
cd /checkout
echo "127.0.0.1 localhost $(uname -n)" >/etc/hosts

cat /public-relay.md /import.md /deploy.md >/guides.md

# Prints the guides' first indented block that contains $1.
block() {
  local - found='' line
  set +x
  while IFS= read -r line; do
    if [[ $line == '    '* || -z $line ]]; then
      found+="$line"$'\n'
    elif [[ $found == *"$1"* ]]; then
      break
    else
      found=''
    fi
  done </guides.md
  [[ $found == *"$1"* ]]
  printf '%s' "$found"
}

# Repeats a command until its output contains $1.
until_says() {
  local - text=$1
  set +x
  shift
  for _ in {1..300}; do
    if [[ $("$@" 2>&1) == *"$text"* ]]; then return; fi
    sleep 0.2
  done
  "$@"
  return 1
}

cat >/usr/local/bin/systemctl <<'STAND_IN'
#!/bin/bash
unit=/lib/systemd/system/osier.service
user=$(sed -n 's/^User=//p' $unit)
case "$*" in
  'enable --now osier') field=ExecStart ;;
  'reload osier') field=ExecReload ;;
  *) exit 0 ;;
esac
read -ra command < <(sed -n "s/^$field=//p" $unit)
setpriv --reuid "$user" --regid "$user" --clear-groups --reset-env "${command[@]}" >>/service.log 2>&1 &
if [[ $field == ExecStart ]]; then echo $! >/service.pid; else wait $!; fi
STAND_IN
printf '#!/bin/sh\ncat /events.jsonl\n' >/usr/local/bin/strfry
chmod +x /usr/local/bin/systemctl /usr/local/bin/strfry

stop_service() {
  kill "$(cat /service.pid)"
  while [[ -e /var/lib/osier/run.json ]]; do sleep 0.1; done
  rm /service.pid /service.log
  sleep 1
}
stop_all() {
  for file in /service.pid /run/nginx.pid /member.pid; do
    if [[ -e $file ]]; then kill "$(cat $file)"; fi
  done
}
trap stop_all EXIT
# shellcheck disable=SC2032,SC2033 # sudo is meant to run the program.
osier() { sudo -u osier osier --config /etc/osier/osier.toml "$@"; }

eval "$(block 'sudo apt install')"
until_says 'running;' cat /service.log
eval "$(block 'osier.toml status')"
stop_service
rm -r /var/lib/osier/*
cp /etc/osier/osier.toml /shipped.toml

# The move from strfry, on a new installation.
block '# /etc/osier/osier.toml' >/etc/osier/osier.toml
printf '[discovery]\nserve_relay = true\n' >/discovery.toml
cat /discovery.toml >>/etc/osier/osier.toml
block 'strfry export' >/move.sh
# shellcheck source=/dev/null
. /move.sh
until_says 'running;' cat /service.log
# One of the three events is a private message, which a stranger does not see.
until_says '"count":2' osier --json nostr count ws://127.0.0.1:7777
test "$(osier export lobby | wc -l)" = 3

event=$(sed -n '1s/^{"id":"\([0-9a-f]*\)".*/\1/p' /events.jsonl)
eval "$(block 'osier moderate reports' | sed "s/ ID / $event /")"
test "$(osier export lobby | wc -l)" = 2

for settings in min_pow 'write = "members"'; do
  {
    block '# /etc/osier/osier.toml'
    block "$settings" | sed "/\[relay\]/d; s/npub1\.\.\./$event/"
    cat /discovery.toml
  } >/etc/osier/osier.toml
  systemctl reload osier
done
osier member invite

# The reverse proxy, with a certificate of an authority that nobody trusts.
live=/etc/letsencrypt/live/relay.example
mkdir -p $live
new_key=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc)
"${new_key[@]}" -subj /CN=authority -keyout /ca.key -out /ca.pem
"${new_key[@]}" -subj /CN=relay.example -keyout $live/privkey.pem -out $live/fullchain.pem \
  -CA /ca.pem -CAkey /ca.key -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
rm /etc/nginx/sites-enabled/default
block 'listen 443' >/etc/nginx/conf.d/osier.conf
nginx

start_member() {
  env OSIER_DISCOVERY_RELAYS=https://127.0.0.1 "$@" /usr/bin/osier --data-dir /member run \
    --listen-p2p 127.0.0.1:0 --listen-api 127.0.0.1:0 --listen-relay off >/dev/null &
  echo $! >/member.pid
}
start_member
until_says certificate /usr/bin/osier --data-dir /member doctor
kill "$(cat /member.pid)"
wait
start_member OSIER_DISCOVERY_CA_FILE=/ca.pem
until_says '"connections":1' osier --json status

# A bucket that root had written could not be updated by the service.
stop_service
install -d -o osier -g osier /bucket
if /usr/bin/osier --config /etc/osier/osier.toml archive lobby /bucket; then exit 1; fi
osier archive lobby /bucket
if /usr/bin/osier --config /etc/osier/osier.toml archive lobby; then exit 1; fi
test -z "$(find /bucket /var/lib/osier -user root)"

rm -r /var/lib/osier/* /usr/local/bin/systemctl
mv /shipped.toml /etc/osier/osier.toml
