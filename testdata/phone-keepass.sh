#!/usr/bin/env bash
# A real KeePass database is saved in turns by a laptop, and by the sequences of Keepass2Android and Strongbox. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/phone-keepass.sh
source "$(dirname "${BASH_SOURCE[0]}")/phone/setup.sh"
vault() { /usr/bin/python3 "$clients/vault.py" "$@"; }
keepass2android() { jsch put vault.kdbx vault.kdbx.tmp rm vault.kdbx rename vault.kdbx.tmp vault.kdbx; }
strongbox() {
	paramiko put vault.kdbx vault.kdbx.1.strongbox.tmp rename vault.kdbx vault.kdbx.2.strongbox.tmp \
		rename vault.kdbx.1.strongbox.tmp vault.kdbx rm vault.kdbx.2.strongbox.tmp
}
overwrite() { paramiko put vault.kdbx vault.kdbx; }
laptop_adds() { vault add "$laptop/vault.kdbx" "$1" && until_true 60 "the laptop's save" cmp "$laptop/vault.kdbx" "$server/vault.kdbx"; }
phone_adds() { vault add "$phone/vault.kdbx" "$2" && $1 && until_true 60 "the save by $1" cmp "$phone/vault.kdbx" "$laptop/vault.kdbx"; }
has_copy() { compgen -G "$laptop/vault.conflict-*.kdbx"; }

laptop_adds first
want=first
in_background laptop missing.log bash -c 'while sleep 0.01; do [ -s shared/vault.kdbx ] || echo "no database"; done'
for app in keepass2android strongbox overwrite; do
	paramiko get vault.kdbx vault.kdbx
	phone_adds $app "$app-1"
	laptop_adds "laptop-$app"
	want+=" $app-1 laptop-$app"
	[ "$(vault list "$laptop/vault.kdbx")" = "$want" ]
	[ "$(ls "$laptop")" = vault.kdbx ]

	# The phone has not read the laptop's last entry, so both databases must stay.
	phone_adds $app "$app-2"
	until_true 60 "the conflict copy" has_copy
	[ "$(vault list "$(has_copy)")" = "$want" ]
	want="${want% *} $app-2"
	[ "$(vault list "$laptop/vault.kdbx")" = "$want" ]
	on laptop resonate conflicts -dir shared | grep vault.kdbx
	rm "$(has_copy)"
	until_true 60 "the folders are the same" same server laptop
done
[ ! -s "$hosts/missing.log" ]
