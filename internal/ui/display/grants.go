package display

import (
	"cmp"
	"fmt"
	"time"

	"resonate/internal/control"
)

// Grants returns a line for each invitation and offer by which a machine can still get the folder top, with the
// command that ends it.
func Grants(top string, invitations []control.OpenInvitation, offers []control.Offer) (lines []string) {
	for _, i := range invitations {
		what := terms(i.ReadOnly, i.Until)
		if i.Reusable {
			what = "reusable, made by " + Name(i.By) + ", " + what
		}
		if i.Ephemeral() > 0 {
			what += ", for machines that are forgotten after " + Duration(i.Ephemeral())
		}
		lines = append(lines, fmt.Sprintf("open invitation (%s); to cancel it: resonate invite -cancel -only %s -dir %s", what, ShellWord(i.ID), ShellPath(top)))
	}
	for _, o := range offers {
		if o.Grants() {
			lines = append(lines, fmt.Sprintf("open offer of %s to %s (%s); to withdraw it: resonate offers withdraw %s",
				Name(o.Folder), Name(cmp.Or(o.Machine, o.Peer)), terms(o.ReadOnly, o.Until), o.ID))
		}
	}
	return lines
}

// terms says what an invitation or an offer grants, and when it expires.
func terms(readOnly bool, until time.Time) string {
	access := "full access"
	if readOnly {
		access = "read-only"
	}
	return access + ", until " + until.Local().Format(time.DateTime)
}
