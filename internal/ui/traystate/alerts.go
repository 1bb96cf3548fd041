package traystate

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/health"
	"resonate/pkg/sys/errkind"
)

// Alerts lists the conditions of one folder that deserve a notification when they begin.
type Alerts struct {
	Started time.Time `json:"started"` // of its daemon
	Notices []Notice  `json:"notices"`
}

// A Notice is one such condition.
type Notice struct {
	Key   string `json:"key"` // equal for as long as it lasts, in all folders that report it
	Title string `json:"title"`
	Text  string `json:"text"`
	Place string `json:"place"` // on the page
	// Conflicts is the number of those. Title is then only the folder's name: see Headline.
	Conflicts int `json:"conflicts,omitempty"`
	// Unique is set if the key is never used for another occasion.
	Unique bool `json:"unique,omitempty"`
}

// Headline returns the first line of the notification.
func (n Notice) Headline() string {
	switch n.Conflicts {
	case 0:
		return n.Title
	case 1:
		return n.Title + ": a file was changed on two machines at once"
	}
	return fmt.Sprintf("%s: %d files were changed on two machines at once", n.Title, n.Conflicts)
}

// AlertsOf returns the news of a folder.
func AlertsOf(st control.Status) *Alerts {
	top, name := st.Folder.Path, nameOf(st.Folder.Path)
	news := &Alerts{Started: st.Started}
	add := func(key, title, text string) {
		news.Notices = append(news.Notices, Notice{Key: top + "\x00" + key, Title: name + ": " + title, Text: text, Place: Place(top, "files")})
	}
	if isRemoved(st) {
		add("removed "+st.NodeID, "this machine was removed", "The files stay, but no longer sync. To continue, remove the folder here, and join it again.")
		news.Notices[0].Unique = true
	}
	if health.SharingEnded(st) {
		add("ended "+st.NodeID, "the sharing has ended", "The files stay, but no longer sync.")
		news.Notices[len(news.Notices)-1].Unique = true
	}
	if u := st.Undecided; u != nil {
		add("gitignore "+st.NodeID, plain(u.Cause), "Run a command, "+strings.ReplaceAll(u.Remedy, " ; ", "\nor "))
		news.Notices[len(news.Notices)-1].Unique = true
	}
	if st.Conflicts > 0 {
		news.Notices = append(news.Notices, Notice{
			Key: top + "\x00conflicts", Title: name, Conflicts: st.Conflicts, Place: Place(top, "conflicts"), Text: "All versions are kept. Choose one, or merge them.",
		})
	}
	if slices.ContainsFunc(st.Held, needsApproval) {
		add("held", "changes need approval", "They are not sent until you review them.")
	}
	if (st.ReadOnly || st.Mode == "receive") && slices.ContainsFunc(st.Held, isLocal) {
		add("local", "changes stay on this machine", "This folder only receives, so they are not sent. You can keep them here, or undo them.")
	}
	if slices.ContainsFunc(st.Problems, func(p control.Problem) bool { return errkind.Mentions(p.Cause, syscall.ENOSPC, syscall.EDQUOT) }) {
		add("full", "the disk is full", "Changes from other machines cannot be saved. Free some space, and syncing continues automatically.")
	}
	for _, file := range openFiles(st.Problems) {
		short := plain(path.Base(file))
		add("open "+file, short+" has a newer version", "Close "+short+" to get "+whoseVersion(st)+".")
	}
	for _, p := range st.Peers {
		if machine := health.OfPeer(st, p).Machine; p.Outdated {
			news.Notices = append(news.Notices, Notice{
				Key: "upgrade " + machine, Title: "Upgrade resonate on " + plain(machine), Text: "It is too old to sync with this machine.", Place: Overview,
			})
		}
	}
	for _, s := range st.StillShared {
		if p := health.OfStillShared(s); s.Suspended {
			news.Notices = append(news.Notices, Notice{
				Key: fmt.Sprint("suspended ", s.MachineID, s.RemovedAt.UnixMicro()), Title: plain(p.Title), Place: Overview, Unique: true,
				Text: plain(p.Cause) + "; " + p.Remedy,
			})
		}
	}
	for _, o := range st.Offers {
		if o.Received {
			news.Notices = append(news.Notices, Notice{
				Key: "offer " + o.ID, Title: offered(o), Text: "Nothing is shared until you accept it.", Place: Overview, Unique: true,
			})
		}
	}
	return news
}

// isLocal reports whether a change is held because the node does not send it.
func isLocal(h control.Held) bool { return h.Kind == "local" }

// needsApproval is false for a change that another machine's lock has refused: that is undone.
func needsApproval(h control.Held) bool { return !isLocal(h) && h.Kind != "locked" }

// isRemoved reports whether the node is no longer a member. One that was away at its removal, or whose connection was
// closed first, learns of it only from a refusal.
func isRemoved(st control.Status) bool {
	return st.State == "forgotten" || slices.ContainsFunc(st.Peers, control.Peer.ReportsRemoval)
}

func offered(o control.Offer) string {
	return plain(cmp.Or(o.Machine, o.Peer)) + " offers the folder " + plain(o.Folder)
}

// versionWaits is the cause of a problem whose path is open in a program on this machine. If the path waits for another
// file of its database, the cause begins with that file.
const versionWaits = "in use by another program: the peer's version waits"

// openFiles returns the files that the user has to close to get their newer versions.
func openFiles(problems []control.Problem) (files []string) {
	for _, p := range problems {
		if other, ok := strings.CutSuffix(p.Cause, " is "+versionWaits); ok {
			files = append(files, other)
		} else if p.Cause == versionWaits {
			files = append(files, p.Path)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// whoseVersion names the author of a waiting version if there is only one other machine. The status does not have it.
func whoseVersion(st control.Status) string {
	peers := slices.DeleteFunc(slices.Clone(st.Peers), func(p control.Peer) bool { return p.Witness || p.State == "self" })
	if len(peers) != 1 || peers[0].Machine == "" || st.Store != nil {
		return "the other machine's version"
	}
	return plain(peers[0].Machine) + "'s version"
}
