#!/bin/sh
# A write-policy plugin that logs each request and does what the event's content says.
answer() {
    printf '{"id":"%s","action":"%s","msg":"%s"}\n' "$id" "$1" "$2"
}

while read -r line; do
    printf '%s\n' "$line" >>"$0.log"
    id=${line#*\"id\":\"}
    id=${id%%\"*}
    case $line in
    *'"spam"'*) answer reject 'blocked: no spam' ;;
    *'"shadow"'*) answer shadowReject ;;
    *'"chatty"'*) echo thinking && answer accept ;;
    *'"garbage"'*) echo '{"id":"other","action":"accept"}' ;;
    *'"flood"'*) yes ;;
    *'"crash"'*) exit 1 ;;
    *'"hang"'*) read -r _ ;;
    *) answer accept ;;
    esac
done
