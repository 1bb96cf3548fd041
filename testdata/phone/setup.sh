# Sourced by the scripts of a phone: a server and a laptop share a folder, and the server has the device "phone".
clients=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
source "$clients/../hosts.sh"
hosts_up server laptop phone
server=$hosts/server/shared laptop=$hosts/laptop/shared phone=$hosts/phone

mkdir "$server"
in_background server server.log resonate invite -dir shared
code() { grep -om1 '[0-9A-Z]\{4\}\(-[0-9A-Z]\{4\}\)\{7\}' "$hosts/server.log"; }
until_true 60 "the invitation is printed" code
in_background laptop laptop.log resonate join server.local:7373 "$(code)" -dir shared
until_true 60 "the laptop has joined" on laptop resonate wait -dir shared

# field DEVICE NAME prints a field of what "devices add" has printed.
field() { /usr/bin/python3 -c 'import json, sys; print(json.load(open(sys.argv[1]))[sys.argv[2]])' "$phone/$1.json" "$2"; }
on server resonate devices add phone -dir shared -json >"$phone/phone.json"
echo "[server]:$(field phone port) $(field phone host_key)" >"$phone/known_hosts"

# add_device NAME adds a device with a key, and writes NAME.ssh for OpenSSH.
add_device() {
	ssh-keygen -q -t ecdsa -N '' -f "$phone/$1.key"
	on server resonate devices add "$1" -dir shared -key "$phone/$1.key.pub" -json >"$phone/$1.json"
	printf '%s\n' "Port $(field "$1" port)" "User $1" "IdentityFile $phone/$1.key" "IdentitiesOnly yes" "IdentityAgent none" \
		"UserKnownHostsFile $phone/known_hosts" "StrictHostKeyChecking yes" "BatchMode yes" >"$phone/$1.ssh"
}

# These log in as phone, and run their arguments as commands: get, put, rename, rm and mkdir.
javac -cp /usr/share/java/jsch.jar -d "$phone" "$clients/Client.java"
jsch() { on phone java -cp /usr/share/java/jsch.jar:. Client "$(field phone port)" "$(field phone password)" "$@"; }
paramiko() { on phone /usr/bin/python3 "$clients/client.py" "$(field phone port)" "$(field phone password)" "$@"; }
