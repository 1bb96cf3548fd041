package web

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"resonate/internal/control"
)

// The routes that manage folders. All need the page's token. Arguments are form values: in the query of a GET, in the
// body of a POST. "path" is a folder's path, as in Folder.Path; a new folder's may also start with ~/, or be relative
// to the home directory, or have the forms that package pasted reads.
//
//	route                  arguments                                 answer
//	GET  /manage/warning   path, of a new folder                     {"warning"}, which may be ""
//	POST /manage/add       path, exclude (any number)                {"path"}
//	POST /manage/join      path, address, code, exclude, merge=true  Joined
//	POST /manage/pasted    address or code: a join command           {"address", "code", "path"}
//	POST /manage/start     path                                      {}
//	POST /manage/restart   path                                      {}
//	POST /manage/stop      path                                      {}
//	POST /manage/remove    path                                      Removed
//	GET  /manage/settings  path                                      Settings
//	POST /manage/settings  path, and the settings to change          Settings
//	GET  /manage/log       path, lines (default 200, at most 2000)   Log
//	GET  /manage/machines  path                                      [Machine]
//	POST /manage/offer     path, machine (a Machine's id), access    control.Offer
//	POST /manage/offer/read-only: the same, with access=read-only
//	GET  /manage/offers                                              [control.Offer]
//	POST /manage/accept    offer (its id), path, exclude, merge=true Joined
//	POST /manage/decline   offer                                     {}
//	POST /manage/withdraw  offer                                     {}
//
// Add, join and accept also take the settings mode, history-age, history-size, mount, lazy and cache-size. Join and
// accept take select=none.
//
// The status of a running folder has its offers too, so the page need not poll for them.
//
// A failure has status 400 or 500, and the body {"message", "remedy"}. Show both; the remedy may be missing. A request
// returns when its action is complete, which can take a while: a join scans the folder first.

// A Manager adds, starts, stops and removes the user's folders. An action that fails changes nothing. Its methods may
// be called concurrently. An error may have the method Advice() string, which returns a remedy.
type Manager interface {
	// Add makes a directory a synced folder, starts its daemon, and returns its absolute path.
	Add(ctx context.Context, f NewFolder) (string, error)
	// Join pairs a folder with the machine at address that made the invitation code, and starts its daemon.
	Join(ctx context.Context, f NewFolder, address, code string) (Joined, error)
	// Start starts the daemon of a folder with its previous settings and peers. The daemon outlives the caller.
	Start(ctx context.Context, path string) error
	// Stop stops the daemon of a folder, if it runs.
	Stop(ctx context.Context, path string) error
	// Remove stops syncing a folder for good. The user's files and their history stay.
	Remove(ctx context.Context, path string) (Removed, error)
	// Settings returns the settings of a folder that the page can change.
	Settings(ctx context.Context, path string) (Settings, error)
	// Configure stores some settings of a folder, applies them to its daemon, and returns all. The daemon is restarted
	// if it cannot apply them while it runs.
	Configure(ctx context.Context, path string, changes Settings) (Settings, error)
	// Log returns the last lines of a folder's log.
	Log(ctx context.Context, path string, lines int) (Log, error)

	// Machines returns the peers of the user's other running folders, to which a folder can be offered.
	Machines(ctx context.Context, path string) ([]Machine, error)
	// Offer offers a running folder to one of them, named by its ID or name. Nothing is shared until it accepts.
	Offer(ctx context.Context, path, machine string, access Access) (control.Offer, error)
	// Offers returns the offers that the user has made and received.
	Offers(ctx context.Context) ([]control.Offer, error)
	// Accept is Join for a received offer. The user must choose the path: the offer's name is the peer's text.
	Accept(ctx context.Context, f NewFolder, offer string) (Joined, error)
	// Decline refuses a received offer.
	Decline(ctx context.Context, offer string) error
	// Withdraw cancels an offer that the user has made, or removes a declined one from the list.
	Withdraw(ctx context.Context, offer string) error
	// Restart has the daemon of a folder run with its stored settings.
	Restart(ctx context.Context, path string) error
	// Warning returns what the user should know before the files in the directory are sent, or "".
	Warning(path string) (string, error)
	// Calls returns further routes below /manage/, such as those for machines, by method and path.
	Calls() map[string]Call
}

// A Call answers one route, given its form values. The answer is sent as JSON.
type Call func(context.Context, url.Values) (any, error)

// Access is what the user has chosen for an offer to grant. The zero value means no choice.
type Access string

// The choices of Access.
const (
	Full     Access = "full"
	ReadOnly Access = "read-only"
)

// IsReadOnly reports whether an offer is read-only. guest says whether its machine is only a guest so far.
func (a Access) IsReadOnly(guest bool) bool { return a != Full && (a != "" || guest) }

// A Machine is a peer of one of the user's folders. Peers that an offer has linked are listed once.
type Machine struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Via       string `json:"via"` // the path of the folder that is shared with it
	Connected bool   `json:"connected"`
	Guest     bool   `json:"guest,omitempty"` // it is a full member of none of the user's folders
}

// A NewFolder is a directory that is about to be synced.
type NewFolder struct {
	Path    string   // created if it is missing
	Exclude []string // ignore patterns that apply from the first scan
	Merge   bool     // the user has seen the Preview, and agrees
	// NoDirectories leaves out all directories of other machines, until the user selects some.
	NoDirectories bool
	// Settings apply from the first scan. A key that is missing keeps its value, or has the default.
	Settings Settings
}

// Joined is the result of a join. If Preview is set, the folder is not empty and nothing has changed: show the preview,
// and repeat the request with merge=true if the user agrees.
type Joined struct {
	Path     string   `json:"path"`
	Peer     string   `json:"peer"` // the other machine's name
	Preview  *Preview `json:"preview,omitempty"`
	ReadOnly bool     `json:"read_only,omitempty"` // this machine has become a guest
	Missing  int64    `json:"missing,omitempty"`   // the bytes that this disk lacks for the whole folder
	Note     string   `json:"note,omitempty"`      // says if the new directory is private, because the sender's mode is unknown
}

// A Preview describes the merge of two folders. A merge deletes nothing.
type Preview struct {
	Files     int   `json:"files"` // in the other machine's folder
	Bytes     int64 `json:"bytes"`
	Same      int   `json:"same"`
	OnlyHere  Paths `json:"only_here"`  // will be sent
	OnlyThere Paths `json:"only_there"` // will be received
	Differing Paths `json:"differing"`  // both versions are kept, one as a conflict copy
	Yields    bool  `json:"yields"`     // the other machine's versions keep their names
	// ReadOnly is set if this machine becomes a guest. It then sends nothing, and files that differ go to its history.
	ReadOnly bool `json:"read_only,omitempty"`
}

// Paths counts files, and names the first few.
type Paths struct {
	Count    int      `json:"count"`
	Examples []string `json:"examples"`
}

// Removed describes what is left of a removed folder besides its files.
type Removed struct {
	Path    string `json:"path"`
	History string `json:"history,omitempty"` // the directory that still holds old versions
	Config  string `json:"config,omitempty"`  // the configuration file, which stays because the user has edited it
	// Forget is this node's ID if no other machine could be notified. They show it as away until it is forgotten there.
	Forget string `json:"forget,omitempty"`
	// Guests names those that have lost their last member, and could not be notified.
	Guests []string `json:"guests,omitempty"`
}

// Settings maps configuration keys to values, written as on the command line: "max-send" and "max-recv" are bytes a
// second, such as "500KiB" or "2MB", and "0" is no limit. "relay" is the address that resonate relay prints, or "" for
// none; it contains a secret. An empty value restores the default.
type Settings map[string]string

// Log is the end of a daemon's log.
type Log struct {
	Lines []string `json:"lines"`          // the newest last
	Note  string   `json:"note,omitempty"` // why there are no lines
}

const (
	maxManageBody   = 1 << 20
	defaultLogLines = 200
	maxLogLines     = 2000
)

// CallsOf returns all routes below /manage/, by method and path.
func CallsOf(m Manager) map[string]Call {
	calls := map[string]Call{
		"GET /manage/warning": func(_ context.Context, form url.Values) (any, error) {
			warning, err := m.Warning(form.Get("path"))
			return map[string]string{"warning": warning}, err
		},
		"POST /manage/add": func(ctx context.Context, form url.Values) (any, error) {
			path, err := m.Add(ctx, NewFolderOf(form))
			return map[string]string{"path": path}, err
		},
		"POST /manage/join": func(ctx context.Context, form url.Values) (any, error) {
			inv := invitationOf(form)
			return m.Join(ctx, NewFolderOf(form), inv.Address, inv.Code)
		},
		"POST /manage/pasted": func(_ context.Context, form url.Values) (any, error) { return invitationOf(form), nil },
		"POST /manage/start": func(ctx context.Context, form url.Values) (any, error) {
			return struct{}{}, m.Start(ctx, form.Get("path"))
		},
		"POST /manage/restart": func(ctx context.Context, form url.Values) (any, error) {
			return struct{}{}, m.Restart(ctx, form.Get("path"))
		},
		"POST /manage/stop": func(ctx context.Context, form url.Values) (any, error) {
			return struct{}{}, m.Stop(ctx, form.Get("path"))
		},
		"POST /manage/remove": func(ctx context.Context, form url.Values) (any, error) {
			return m.Remove(ctx, form.Get("path"))
		},
		"GET /manage/settings": func(ctx context.Context, form url.Values) (any, error) {
			return m.Settings(ctx, form.Get("path"))
		},
		"POST /manage/settings": func(ctx context.Context, form url.Values) (any, error) {
			changes := Settings{}
			for key := range form {
				changes[key] = form.Get(key)
			}
			delete(changes, "path")
			return m.Configure(ctx, form.Get("path"), changes)
		},
		"GET /manage/log": func(ctx context.Context, form url.Values) (any, error) {
			lines, err := strconv.Atoi(form.Get("lines"))
			if err != nil || lines <= 0 {
				lines = defaultLogLines
			}
			return m.Log(ctx, form.Get("path"), min(lines, maxLogLines))
		},
		"GET /manage/machines": func(ctx context.Context, form url.Values) (any, error) {
			return m.Machines(ctx, form.Get("path"))
		},
		"POST /manage/offer": func(ctx context.Context, form url.Values) (any, error) {
			return m.Offer(ctx, form.Get("path"), form.Get("machine"), Access(form.Get("access")))
		},
		"POST /manage/offer/read-only": func(ctx context.Context, form url.Values) (any, error) {
			return m.Offer(ctx, form.Get("path"), form.Get("machine"), ReadOnly)
		},
		"GET /manage/offers": func(ctx context.Context, _ url.Values) (any, error) { return m.Offers(ctx) },
		"POST /manage/accept": func(ctx context.Context, form url.Values) (any, error) {
			return m.Accept(ctx, NewFolderOf(form), form.Get("offer"))
		},
		"POST /manage/decline": func(ctx context.Context, form url.Values) (any, error) {
			return struct{}{}, m.Decline(ctx, form.Get("offer"))
		},
		"POST /manage/withdraw": func(ctx context.Context, form url.Values) (any, error) {
			return struct{}{}, m.Withdraw(ctx, form.Get("offer"))
		},
	}
	maps.Copy(calls, m.Calls())
	return calls
}

// NewFolderOf reads the fields of a form that describe a new folder.
func NewFolderOf(form url.Values) NewFolder {
	return NewFolder{
		Path: form.Get("path"), Exclude: form["exclude"], Merge: form.Get("merge") == "true",
		NoDirectories: form.Get("select") == "none", Settings: rulesOf(form),
	}
}

// rulesOf returns the settings that a form has for a new folder.
func rulesOf(form url.Values) Settings {
	rules := Settings{}
	for _, key := range []string{"mode", "history-age", "history-size", "mount", "lazy", "cache-size"} {
		if form.Has(key) {
			rules[key] = form.Get(key)
		}
	}
	return rules
}

func (call Call) serve(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxManageBody)
	if err := r.ParseForm(); err != nil {
		refuse(w, http.StatusBadRequest, fmt.Errorf("read the request: %w", err))
		return
	}
	v, err := call(r.Context(), r.Form)
	if err == nil {
		answer(w, http.StatusOK, v)
		return
	}
	body := map[string]string{"message": control.ErrorText(err)}
	var advised interface{ Advice() string }
	if errors.As(err, &advised) && advised.Advice() != "" {
		body["remedy"] = advised.Advice()
	}
	answer(w, http.StatusInternalServerError, body)
}
