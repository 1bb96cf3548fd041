package admin

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"runtime/debug"
	"slices"

	"resonate/internal/control"
	"resonate/internal/daemon/buildinfo"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/web"
)

// Calls implements web.Manager. The field "machine" is another machine's ID.
func (m *Manager) Calls() map[string]web.Call {
	return map[string]web.Call{
		"GET /manage/about":           m.about,
		"GET /manage/directories":     func(_ context.Context, form url.Values) (any, error) { return m.directories(form.Get("path")) },
		"GET /manage/last-copies":     m.lastCopiesForPage,
		"GET /manage/this-machine":    func(context.Context, url.Values) (any, error) { return m.MachineSettings() },
		"GET /manage/gitignore":       gitignoreQuestion{m.known}.find,
		"POST /manage/gitignore":      gitignoreQuestion{m.known}.decide,
		"POST /manage/join-store":     m.joinStore,
		"POST /manage/accept-below":   m.acceptBelow,
		"GET /manage/machine/removal": onMachine(m.machines.PlanRemoval),
		"POST /manage/machine/remove": onMachine(m.machines.Remove),
		"POST /manage/machine/offer":  m.offerAllForPage,
		"POST /manage/machine/keep":   onMachine(m.machines.Keep),
		"POST /manage/this-machine":   func(ctx context.Context, form url.Values) (any, error) { return m.SetMachine(ctx, form) },
		"POST /manage/machine/rename": func(ctx context.Context, form url.Values) (any, error) {
			return m.machines.Rename(ctx, form.Get("machine"), form.Get("name"))
		},
		"POST /manage/machine/address": func(ctx context.Context, form url.Values) (any, error) {
			return m.machines.SetAddress(ctx, form.Get("machine"), form.Get("address"))
		},
	}
}

// onMachine makes a call of an action on a machine. It is completed even if the page is closed meanwhile.
func onMachine[T any](do func(ctx context.Context, machine string) (T, error)) web.Call {
	return func(ctx context.Context, form url.Values) (any, error) {
		return do(context.WithoutCancel(ctx), form.Get("machine"))
	}
}

// offerAllForPage counts the folders that it has offered, and lists the others. If the form has paths, it offers no
// other folders: those are the ones that the user has seen.
func (m *Manager) offerAllForPage(ctx context.Context, form url.Values) (any, error) {
	ctx = context.WithoutCancel(ctx) // the page may be closed meanwhile
	b, err := m.Lacking(ctx, form.Get("machine"))
	if err != nil {
		return nil, err
	}
	b.Folders = slices.DeleteFunc(b.Folders, func(top string) bool { return form.Has("path") && !slices.Contains(form["path"], top) })
	all, err := m.OfferAll(ctx, b, web.Access(form.Get("access")))
	failed := []map[string]string{}
	for _, o := range all {
		if o.Err != nil {
			failed = append(failed, map[string]string{"path": o.Path, "cause": control.ErrorText(o.Err)})
		}
	}
	return map[string]any{"offered": len(all) - len(failed), "failed": failed, "left_out": b.LeftOut}, err
}

// gitignoreQuestion serves the page's question whether the .gitignore files of the folder at "path" count.
type gitignoreQuestion struct {
	known func(path string) (top string, err error)
}

// find names a .gitignore if the user has yet to answer.
func (q gitignoreQuestion) find(_ context.Context, form url.Values) (any, error) {
	top, err := q.known(form.Get("path"))
	if err != nil {
		return nil, err
	}
	return map[string]string{"file": patterns.UndecidedGitignore(top)}, nil
}

// decide applies the user's answer, "count".
func (q gitignoreQuestion) decide(ctx context.Context, form url.Values) (any, error) {
	top, err := q.known(form.Get("path"))
	if err != nil {
		return nil, err
	}
	return struct{}{}, patterns.DecideGitignore(ctx, top, form.Get("count") != "false")
}

// acceptBelow accepts one offer as AcceptAll does, so that the page can show the progress.
func (m *Manager) acceptBelow(ctx context.Context, form url.Values) (any, error) {
	f := web.NewFolderOf(form)
	parent, err := m.absolute(f.Path)
	o, findErr := m.find(form.Get("offer"), true)
	if err := cmp.Or(err, findErr); err != nil {
		return nil, err
	}
	if f.Path, err = m.placeFor(parent, o.Describe()); err != nil {
		return nil, failure.New("", cmp.Or(errors.Unwrap(err), err), "accept this folder by itself")
	}
	return m.Accept(ctx, f, o.ID)
}

// about describes this machine, and lists the others. The page shows a failure to list them beside the rest.
func (m *Manager) about(ctx context.Context, _ url.Values) (any, error) {
	info, _ := debug.ReadBuildInfo()
	about := map[string]any{"name": m.machines.OwnName(), "version": buildinfo.Describe(info).Version, "home": m.env("HOME")}
	if list, err := m.machines.List(ctx); err != nil {
		about["failure"] = err.Error()
	} else {
		about["machines"] = list
	}
	return about, nil
}

// Warning implements web.Manager.
func (m *Manager) Warning(path string) (string, error) {
	top, err := m.absolute(path)
	if err != nil {
		return "", err
	}
	return runner.FirstWarning(top), nil
}

// Restart implements web.Manager.
func (m *Manager) Restart(ctx context.Context, path string) error {
	top, err := m.known(path)
	if err == nil {
		_, err = m.StartWith(context.WithoutCancel(ctx), top, config.New()) // the page may be closed meanwhile
	}
	return err
}
