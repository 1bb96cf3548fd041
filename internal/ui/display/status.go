package display

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/health"
)

// barWidth is the number of cells in a progress bar where there is room.
const barWidth = 20

// StatusLine returns the line at the bottom of a terminal: a progress bar during long work, otherwise the state and the
// size of the folder. It is shorter than width, so that the terminal does not wrap it.
func StatusLine(s control.Status, width int) string {
	if s.Progress == nil || len(blockages(s)) > 0 {
		return Truncate(Summary(s), width-1)
	}
	return ProgressLine(*s.Progress, width)
}

// ProgressLine formats progress in fewer than width cells. If space is short, it drops the bar and then the file count.
func ProgressLine(p control.Progress, width int) string {
	for bar := barWidth; bar >= barWidth/4; bar /= 2 {
		if line := renderProgress(p, bar); len(line) < width {
			return line
		}
	}
	line := renderProgress(p, 0)
	if len(line) >= width && p.BytesTotal > 0 {
		count := "  " + ofTotal(Number(p.Files), Number(p.FilesTotal), true) + " files"
		line = strings.Replace(line, count, "", 1)
	}
	return Truncate(line, width-1)
}

// Summary is StatusLine without a bar and without a limit on its length.
func Summary(s control.Status) string {
	if s.Progress != nil {
		return strings.Join(slices.Concat(blockages(s), attention(s), []string{renderProgress(*s.Progress, 0)}), ", ")
	}
	v := health.OfStatus(s)
	parts := []string{Text(v.State), Count(s.Files, "file", "files"), Bytes(s.Bytes)}
	if s.NotStored > 0 {
		parts[1] += " (" + Number(s.NotStored) + " not stored here)"
	}
	if len(v.Peers) > 0 && !strings.HasSuffix(v.State, " peers") {
		connected := slices.DeleteFunc(slices.Clone(v.Peers), func(p health.Peer) bool { return !p.Connected })
		parts = append(parts, fmt.Sprintf("%d of %s", len(connected), Count(len(v.Peers), "peer", "peers")))
	}
	if n := len(s.Guests); n > 0 {
		parts = append(parts, Count(n, "guest", "guests"))
	}
	if s.Temporary {
		parts = append(parts, "temporary")
	}
	if only := health.OnlyHere(s); only != "" {
		parts = append(parts, only)
	}
	return strings.Join(slices.Concat(parts[:1], blockages(s), parts[1:], attention(s)), ", ")
}

// blockages says that the disk is full, and what keeps peers from syncing.
func blockages(s control.Status) (parts []string) {
	if full := health.DiskFull(s); full != "" {
		parts = append(parts, full)
	}
	for _, p := range s.Peers {
		if control.IsMetered(p.Blocked) {
			parts = append(parts, Text(health.OfPeer(s, p).Machine)+" is on a metered connection")
		} else if p.Blocked != "" && p.InUse == 0 {
			parts = append(parts, Text("blocked on "+health.OfPeer(s, p).Machine+": "+p.Blocked))
		}
	}
	return parts
}

// attention counts what needs the user, with the commands that show more.
func attention(s control.Status) (parts []string) {
	for _, p := range s.Peers {
		if p.Held > 0 {
			parts = append(parts, Number(p.Held)+" held on "+Text(health.OfPeer(s, p).Machine))
		}
	}
	for _, h := range s.FailedHooks() {
		parts = append(parts, "hook "+Name(h.Name)+" failed (see: resonate hooks)")
	}
	if len(s.Restart) > 0 {
		parts = append(parts, "restart needed to apply "+Text(strings.Join(s.Restart, " and "))+" (see: resonate status)")
	}
	if n := len(s.Untaken) + s.UntakenMore; n > 0 {
		parts = append(parts, Number(n)+" not applied (see: resonate status)")
	}
	if s.Conflicts > 0 {
		parts = append(parts, Count(s.Conflicts, "conflict", "conflicts")+" (see: resonate conflicts)")
	}
	if n := len(s.Held) + s.HeldMore; n > 0 {
		parts = append(parts, Number(n)+" held (see: resonate held)")
	}
	if n := len(s.Problems) + s.ProblemsMore; n > 0 {
		parts = append(parts, Number(n)+" not synced (see: resonate status)")
	}
	if n := len(s.Invitations); n > 0 {
		parts = append(parts, Count(n, "open invitation", "open invitations"))
	}
	if n := len(s.Offers); n > 0 {
		parts = append(parts, Count(n, "offer", "offers")+" (see: resonate offers)")
	}
	return parts
}

// renderProgress formats files, bytes, rate and time left, as far as they are known, after a bar of the given width. A
// width of 0 omits the bar.
func renderProgress(p control.Progress, bar int) string {
	parts := []string{cmp.Or(activities[p.What], Text(p.What))}
	if done, known := fraction(p); known {
		if full := int(done * float64(bar)); bar > 0 {
			parts = append(parts, "["+strings.Repeat("#", full)+strings.Repeat("-", bar-full)+"]")
		}
		parts = append(parts, fmt.Sprintf("%d%%", int(done*100)))
	}
	if p.FilesTotal > 1 || p.BytesTotal == 0 {
		parts = append(parts, ofTotal(Number(p.Files), Number(p.FilesTotal), p.FilesTotal > 0)+" files")
	}
	if p.Bytes > 0 || p.BytesTotal > 0 {
		parts = append(parts, ofTotal(Bytes(p.Bytes), Bytes(p.BytesTotal), p.BytesTotal > 0))
	}
	if p.BytesPerSecond > 0 {
		parts = append(parts, Bytes(int64(p.BytesPerSecond))+"/s")
	}
	if left := time.Duration(p.SecondsLeft * float64(time.Second)); left > 0 {
		parts = append(parts, Span(max(left.Round(time.Second), time.Second))+" left")
	}
	return strings.Join(parts, "  ")
}

// activities are the words for the values of control.Progress.What.
var activities = map[string]string{
	"scan": "scanning", "receive": "receiving", "send": "sending", "reread": "re-reading", "check": "checking",
	"upload": "uploading",
}

// fraction returns the share of the work that is done, from 0 to 1. It counts files and bytes, as far as their totals
// are known.
func fraction(p control.Progress) (done float64, known bool) {
	switch {
	case p.BytesTotal > 0 && p.FilesTotal > 1:
		done = control.TransferWeight(p.Files, p.Bytes) / control.TransferWeight(p.FilesTotal, p.BytesTotal)
	case p.BytesTotal > 0:
		done = float64(p.Bytes) / float64(p.BytesTotal)
	case p.FilesTotal > 0:
		done = float64(p.Files) / float64(p.FilesTotal)
	default:
		return 0, false
	}
	return min(max(done, 0), 1), true
}

func ofTotal(done, total string, known bool) string {
	if !known {
		return done
	}
	return done + " of " + total
}

// Offers formats offers with the commands that answer them, under a heading. It returns "" for none.
func Offers(list []control.Offer) string {
	if len(list) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "offers (%d)\n", len(list))
	for _, o := range list {
		kind := ""
		if o.ReadOnly {
			kind = ", read-only"
		}
		if !o.Received {
			fmt.Fprintf(&b, "  %s  %s to %s%s: %s\n", o.ID, Name(o.Path), Name(cmp.Or(o.Machine, o.Peer)), kind, OfferState(o))
			if o.Grants() {
				fmt.Fprintf(&b, "      %s; to withdraw it: resonate offers withdraw %s\n", terms(o.ReadOnly, o.Until), o.ID)
			}
			continue
		}
		fmt.Fprintf(&b, "  %s  %s offers the folder %s%s\n", o.ID, Name(cmp.Or(o.Machine, o.Peer)), Name(strings.TrimPrefix(o.In+"/"+o.Folder, "/")), kind)
		if o.Files > 0 {
			fmt.Fprintf(&b, "      size:    %s, %s\n", Count(o.Files, "file", "files"), Bytes(o.Bytes))
		}
		fmt.Fprintf(&b, "      accept:  resonate offers accept %s -dir DIR\n      decline: resonate offers decline %[1]s\n", o.ID)
	}
	return b.String()
}

// OfferState explains the state of an offer that this machine has made.
func OfferState(o control.Offer) string {
	switch o.State {
	case "queued":
		return strings.TrimSuffix("will be delivered when the machine is connected; "+Text(o.Hint), "; ")
	case "pending":
		return "delivered, waiting for an answer"
	}
	return Text(o.State)
}
