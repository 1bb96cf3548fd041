package display

import (
	"fmt"
	"strings"

	"resonate/control"
)

// Offers formats offers with the commands that answer them, under a heading. It returns "" for none.
func Offers(list []control.Offer) string {
	if len(list) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "offers (%d)\n", len(list))
	for _, o := range list {
		if !o.Received {
			fmt.Fprintf(&b, "  %s  %s to %s: %s\n", o.ID, Name(o.Path), Name(o.Peer), OfferState(o))
			continue
		}
		fmt.Fprintf(&b, "  %s  %s offers the folder %s\n", o.ID, Name(o.Peer), Name(o.Folder))
		fmt.Fprintf(&b, "      accept:  resonate offers accept %s -dir DIR\n      decline: resonate offers decline %[1]s\n", o.ID)
	}
	return b.String()
}

// OfferState explains the state of an offer that this machine has made.
func OfferState(o control.Offer) string {
	switch o.State {
	case "queued":
		return "will be delivered when the machine is connected"
	case "pending":
		return "delivered, waiting for an answer"
	case "unsupported":
		return "not delivered: resonate is too old there; upgrade it, or use resonate invite"
	}
	return Text(o.State)
}
