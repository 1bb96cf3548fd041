package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/folder"
	"resonate/internal/folder/topdir"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
	"resonate/internal/ui/locate"
)

// A folderStatus is one of the user's folders, with its status if its daemon runs.
type folderStatus struct {
	Folder  string          `json:"folder"`
	Status  *control.Status `json:"status,omitempty"`
	Verdict health.Verdict  `json:"verdict"`
	MovedTo string          `json:"moved_to,omitempty"`

	// These are open also while the folder is stopped.
	Invitations []control.OpenInvitation `json:"invitations,omitempty"`
	Offers      []control.Offer          `json:"offers,omitempty"`
}

// answerTimeout is how long a list of folders waits for a daemon.
const answerTimeout = 10 * time.Second

// userFolders asks the daemons of all the user's folders, at the same time.
func userFolders(ctx context.Context, env func(string) string) ([]folderStatus, error) {
	h, err := config.FindHomes(env)
	if err != nil {
		return nil, err
	}
	found := h.Lister(env("HOME")).List(ctx)
	hosted, _ := host.Of(h).Status(ctx)        // there may be no host
	offers, _ := admin.New(h, env).Offers(ctx) // resonate offers reports the error
	states := folder.States(h.State)
	all := make([]folderStatus, len(found))
	var asking sync.WaitGroup
	for i, f := range found {
		asking.Go(func() {
			facts := factsOf(f)
			if st, err := statusOf(ctx, f); err == nil {
				facts.Status = &st
			} else if !errors.Is(err, control.ErrNoDaemon) {
				facts.Failure = "its daemon does not respond: " + err.Error()
			}
			facts.Failure = cmp.Or(hostFailure(hosted, f, facts.Status != nil), facts.Failure)
			all[i] = folderStatus{Folder: f.Path, Status: facts.Status, Verdict: health.Of(facts).Verdict, MovedTo: f.MovedTo}
			all[i].Offers = slices.DeleteFunc(slices.Clone(offers), func(o control.Offer) bool { return o.Path != f.Path || !o.Grants() })
			if state := states[f.Path]; state != "" {
				all[i].Invitations = node.StoredInvitations(state)
			}
		})
	}
	asking.Wait()
	return all, ctx.Err()
}

// factsOf returns what is known of a folder without its daemon.
func factsOf(f config.Folder) health.Facts {
	facts := health.Facts{
		Path: f.Path, Missing: f.Missing, MovedTo: f.MovedTo, Witness: f.Witness,
		Start: startAdvice(cmp.Or(f.MovedTo, f.Path)), Forget: admin.RemoveAdvice(f.Path),
	}
	if f.Witness {
		facts.Start = "resonate witness -port " + display.ShellWord(filepath.Base(f.Path))
	}
	if f.Err != nil {
		facts.Failure = f.Err.Error()
	}
	return facts
}

// hostFailure returns why the host cannot run a folder that is not missing, or "". If the folder has a daemon, that may
// be outside the host.
func hostFailure(hosted host.Status, f config.Folder, hasDaemon bool) string {
	switch in := hosted.At(f.Path); {
	case in.State == host.Stuck:
		return in.Error + "; " + in.Remedy
	case in.State == host.Failed && !hasDaemon && !f.Missing:
		return strings.TrimSuffix("the host keeps trying to open it: "+in.Error+"; "+in.Remedy, "; ")
	}
	return ""
}

// outsideLimit returns a note on the running folders that the machine's bandwidth limit does not cover, or "".
func outsideLimit(env func(string) string, all ...*control.Status) string {
	h, err := config.FindHomes(env)
	if err != nil {
		return ""
	}
	if m, err := h.Machine(); err != nil || m.MaxSend == 0 && m.MaxRecv == 0 {
		return ""
	}
	var outside []string
	for _, st := range all {
		if st != nil && !st.Hosted && filepath.Dir(st.Folder.Path) != h.WitnessDir() {
			outside = append(outside, display.Name(st.Folder.Path))
		}
	}
	if len(outside) == 0 {
		return ""
	}
	return "the machine's bandwidth limit does not cover folders outside the host: " + strings.Join(outside, ", ")
}

// missingNote returns the verdict on the folder c.dir if that is missing, and otherwise "".
func missingNote(ctx context.Context, c *call) string {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return ""
	}
	for _, f := range h.Lister(c.Env("HOME")).List(ctx) {
		if f.Missing && f.Path == c.dir {
			return display.Name(f.Path) + ": " + folderStatus{Verdict: health.Of(factsOf(f)).Verdict}.line()
		}
	}
	return ""
}

// dialFolder connects to the daemon of a listed folder, without touching the folder's disk.
func dialFolder(ctx context.Context, f config.Folder) (*control.Client, error) {
	if f.Socket == "" {
		return nil, control.ErrNoDaemon
	}
	return control.Dial(ctx, f.Socket)
}

func statusOf(ctx context.Context, f config.Folder) (control.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	client, err := dialFolder(ctx, f)
	if err != nil {
		return control.Status{}, err
	}
	defer client.Close()
	return client.Status(ctx)
}

// showFolders prints a line for each folder of the user. With check it fails unless there is one, and all pass.
func showFolders(ctx context.Context, c *call, check bool) error {
	all, err := userFolders(ctx, c.Env)
	if err != nil {
		return err
	}
	var running []*control.Status
	for _, f := range all {
		running = append(running, f.Status)
	}
	defer c.warn(outsideLimit(c.Env, running...))
	fails := func(st *control.Status) bool { return st == nil || !health.Passes(*st, time.Now()) }
	if err = printFolders(c, all); err == nil && check && (len(all) == 0 || slices.ContainsFunc(running, fails)) {
		return failure.Exit{Code: exitTimeout}
	}
	return err
}

func printFolders(c *call, all []folderStatus) error {
	width := 0
	for _, f := range all {
		width = max(width, utf8.RuneCountInString(display.Name(f.Folder)))
	}
	err := printList(c, all, "no synced folders yet; start one with: resonate start DIR\n", func(f folderStatus) string {
		return fmt.Sprintf("%-*s  %s", width, display.Name(f.Folder), f.line())
	})
	if notes := grantNotes(all) + machineNotes(c, all); err == nil && !c.asJSON && notes != "" {
		_, err = fmt.Fprint(c.Out, "\n"+notes)
	}
	return err
}

// grantNotes has a line for each open invitation and offer.
func grantNotes(all []folderStatus) (text string) {
	for _, f := range all {
		for _, open := range display.Grants(f.Folder, f.Invitations, f.Offers) {
			text += open + "\n"
		}
	}
	return text
}

// showFoldersInstead lists the user's folders for a status that names none. That remains wrong usage, because scripts
// use the exit code to find out whether they are in a folder.
func showFoldersInstead(ctx context.Context, c *call) error {
	_, outside := locate.Folder("")
	all, err := userFolders(ctx, c.Env)
	if err != nil || len(all) == 0 {
		return outside
	}
	if err := printFolders(c, all); err != nil {
		return err
	}
	return failure.Usage{Cause: fmt.Sprint(outside), Remedy: "for the details of one: resonate status FOLDER"}
}

func (f folderStatus) line() string {
	if f.Status == nil {
		return display.Text(f.Verdict.State + "; " + f.Verdict.Detail)
	}
	return display.Summary(*f.Status)
}

// isFirst reports whether the folder may be created if it is missing, as join does: it has a peer that is reached by
// ssh, and was never synced before. A folder that was may be on a disk that is not mounted.
func isFirst(s *config.Settings, h config.Homes) bool {
	fillable := slices.ContainsFunc(s.Peers, func(peer string) bool { return node.IsLogin(peer) || node.IsLocal(peer) })
	dir, err := locate.Abs(s.Dir)
	return s.Dir != "" && fillable && err == nil && !slices.Contains(folder.Folders(h.State), dir)
}

// makeFirst creates such a folder.
func makeFirst(s *config.Settings, h config.Homes) (*topdir.New, error) {
	if !isFirst(s, h) {
		return nil, nil // Settings.Check reports what is wrong
	}
	return admin.MakeFolder(s.Dir, h.State)
}
