package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/folder/topdir"
	"resonate/internal/node"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
)

// The only variables from which the keys of an S3 store are read.
const (
	accessKeyVariable = "RESONATE_S3_ACCESS_KEY"
	secretKeyVariable = "RESONATE_S3_SECRET_KEY"
)

// A storeSetup is one call of store create or store join.
type storeSetup struct {
	*storeRun
	access control.StoreAccess
	joined bool // the node is a member of the store, so it must be kept
	moved  bool // it has used the store at another address before
	made   *topdir.New
	status control.Status
}

// begin creates or joins a store, and syncs with it. If it fails before that, a new folder is not left behind.
func (s *storeRun) begin(ctx context.Context, verb, address string) (err error) {
	b := &storeSetup{storeRun: s}
	at, err := backend.ParseAddress(address)
	if err != nil {
		return s.usage(err.Error())
	}
	h, err := config.FindHomes(s.Env)
	if err != nil {
		return err
	}
	if s.dir, err = locate.Folder(s.flags.Dir); err != nil && (verb == "create" || !errors.Is(err, locate.ErrMissing)) {
		return err
	}
	undo := locate.Remember(s.dir, h.State)
	defer func() {
		if !b.joined {
			err = errors.Join(err, undo())
		}
	}()
	if b.made, err = admin.MakeFolder(s.dir, h.State); err != nil {
		return err
	}
	if err := b.open(ctx, verb); err != nil {
		return err
	}
	if b.access.Address = at.String(); at.Kind == backend.S3 {
		if err := b.askKeys(ctx); err != nil {
			return err
		}
	}
	done, do := "created", b.create
	if verb == "join" {
		done, do = "joined", b.join
	}
	return b.report(done, do(ctx))
}

func (b *storeSetup) open(ctx context.Context, verb string) (err error) {
	if b.folder, err = runner.Open(b.dir, b.flags, runner.Pass, b.Env); err != nil {
		return err
	}
	s := b.folder.Settings
	if (s.Fresh || s.Given("mode") || s.Given("exclude") || s.Given("lazy")) && locate.HasDaemon(ctx, b.dir) {
		return failure.New("", errors.New("-fresh, -mode, -exclude and -lazy cannot be applied to the running daemon"),
			"stop it first: resonate stop "+display.ShellPath(b.dir))
	}
	if err := b.checkRunning(ctx, b.dir, b.flags); err != nil {
		return err
	}
	if verb == "join" {
		err = b.settleForJoin(ctx, b.dir, s.Mode, b.yes)
	} else {
		err = b.settleGitignore(ctx, b.dir, !b.yes)
	}
	if err != nil {
		return err
	}
	b.warn(runner.FirstWarning(b.dir))
	return b.folder.CheckKeepsRules()
}

// step does one step in the folder's node. Questions are asked between steps, where no status line is in their way.
func (b *storeSetup) step(ctx context.Context, do func(*control.Client) error) error {
	defer func() { b.folder.Settings.Fresh = false }() // the next step has the same node
	return b.withNode(ctx, true, do)
}

// sync makes the first rounds with a store that the node has just joined.
func (b *storeSetup) sync(ctx context.Context, client *control.Client) (err error) {
	if b.joined = true; b.state != "" {
		if err := b.folder.RememberAsJoined(b.state); err != nil {
			return fmt.Errorf("store the flags: %w", err)
		}
	}
	if err = control.SyncStore(ctx, client); err == nil {
		b.status, err = client.Status(ctx)
	}
	return err
}

// report prints the outcome. done says what was done with the store.
func (b *storeSetup) report(done string, err error) error {
	if !b.joined {
		return err
	}
	b.warn(b.made.Note())
	if b.moved {
		fmt.Fprintln(b.Err, "Only this machine has the new address. If the store was copied or moved, run the same command on each other machine.")
	}
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted")
	}
	if err != nil {
		err = failure.New(done+" the store, but the folder is not in sync with it", err, "go on with: resonate sync "+display.ShellPath(b.dir))
		return failure.Exit{Code: exitTimeout, Err: err}
	}
	state := "in sync with it"
	if b.status.Mode != "both" {
		state = "synced one way"
	} else if n := len(b.status.Problems) + b.status.ProblemsMore; n > 0 {
		state = "synced, except for " + display.Count(n, "path", "paths")
	}
	fmt.Fprintf(b.Err, "%s the store at %s; %s: %s, %s\n", done, display.Name(b.access.Address), state,
		display.Count(b.status.Files, "file", "files"), display.Bytes(b.status.Bytes))
	if b.status.Temporary {
		fmt.Fprintf(b.Err, "To keep syncing in the background: %s\n", startAdvice(b.dir))
	}
	return nil
}

// askKeys gets the keys of an S3 store.
func (b *storeSetup) askKeys(ctx context.Context) (err error) {
	a := &b.access
	a.AccessKey, a.SecretKey = b.Env(accessKeyVariable), b.Env(secretKeyVariable)
	if (a.AccessKey == "" || a.SecretKey == "") && !terminal.Is(b.In) {
		return failure.Usage{
			Cause: "an S3 store needs keys, and there is no terminal to ask for them", Remedy: "set " + accessKeyVariable + " and " + secretKeyVariable,
		}
	}
	if a.AccessKey == "" {
		a.AccessKey, err = terminal.Ask(ctx, b.console, "Access key: ", false)
	}
	if a.SecretKey == "" && err == nil {
		a.SecretKey, err = terminal.Ask(ctx, b.console, "Secret key: ", true)
	}
	return err
}

const (
	phraseTries  = 3        // lines that a person may type
	maxSavedText = 16 << 10 // bytes of a file in which the phrase is looked for
)

var errNoPhrase = errors.New("standard input has ended before the recovery phrase")

// askPhrase reads lines until they have a recovery phrase. If shown is not empty, it has to be that one.
func (b *storeSetup) askPhrase(ctx context.Context, question, shown string) error {
	text, mistake, typed := "", errNoPhrase, terminal.Is(b.In)
	for try := 1; len(text) < maxSavedText; try++ {
		line, err := terminal.Ask(ctx, b.console, question, shown == "")
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		text += line + "\n"
		phrase, err := format.FindPhrase(text)
		switch {
		case err == nil && (shown == "" || phrase.Text() == shown):
			b.access.Phrase = phrase.Text()
			return nil
		case err == nil:
			text, mistake = "", errors.New("that is the phrase of another store")
		case typed:
			_, mistake = format.FindPhrase(line) // the earlier lines have had their answers
		default:
			mistake = err
			continue
		}
		if !typed || try == phraseTries {
			break
		}
		b.warn(mistake.Error())
	}
	return mistake
}

// warnOfEmptiedFile is called if no phrase is printed. The shell may have emptied the file that had the last one.
func (b *storeSetup) warnOfEmptiedFile(ctx context.Context, client *control.Client) {
	out, ok := b.Out.(*os.File)
	if !ok || storeAddress(ctx, client) == "" {
		return
	}
	if info, err := out.Stat(); err == nil && info.Mode().IsRegular() && info.Size() == 0 {
		b.warn("the output file is empty; if it had your only copy of the recovery phrase, replace the store")
	}
}

// storeAddress returns the address of the store that a node uses, or "".
func storeAddress(ctx context.Context, client *control.Client) string {
	if status, err := client.Status(ctx); err == nil && status.Store != nil {
		return status.Store.Address
	}
	return ""
}

const phraseWarning = `This is the store's recovery phrase. Write it down, and keep it safe: it is not stored, and cannot be shown again.
Another machine needs it to join. Whoever has it, and access to the store, can read and change all files.
`

func (b *storeSetup) create(ctx context.Context) error {
	err := b.step(ctx, func(client *control.Client) (err error) {
		if b.access.Phrase, err = control.PrepareStore(ctx, client, b.access); err != nil {
			b.warnOfEmptiedFile(ctx, client)
		}
		return err
	})
	if err != nil {
		return err
	}
	fmt.Fprint(b.Err, phraseWarning)
	if _, err := fmt.Fprintln(b.Out, b.access.Phrase); err != nil {
		return err
	}
	if !b.yes {
		if err := b.askPhrase(ctx, "Type it from your copy: ", b.access.Phrase); err != nil {
			return failure.New("no store was created", err, "try again, with a new phrase; a script that saves the output can use -yes")
		}
	}
	return b.step(ctx, func(client *control.Client) error {
		if err := control.CreateStore(ctx, client, b.access); err != nil {
			return fmt.Errorf("no store was created, so the phrase is of no use: %w", err)
		}
		return b.sync(ctx, client)
	})
}

func (b *storeSetup) join(ctx context.Context) error {
	mayHaveKey := locate.HasMarker(b.dir) && !b.folder.Settings.Fresh
	if mayHaveKey && terminal.Is(b.In) { // a person is asked only if the phrase is needed
		err := b.joinOrMerge(ctx)
		if b.joined || !errors.Is(err, control.ErrBadArgument) {
			return err
		}
		fmt.Fprintln(b.Err, display.Text(err.Error()))
	}
	err := b.askPhrase(ctx, "Recovery phrase: ", "")
	if err == nil {
		return b.joinOrMerge(ctx)
	}
	if mayHaveKey && errors.Is(err, errNoPhrase) {
		if err = b.joinOrMerge(ctx); errors.Is(err, control.ErrBadArgument) {
			return fmt.Errorf("%v; %w", err, errNoPhrase)
		}
	}
	return err
}

// joinOrMerge joins the store. It asks before it merges a folder that has files.
func (b *storeSetup) joinOrMerge(ctx context.Context) error {
	preview, err := b.tryJoin(ctx, false)
	if preview == nil || err != nil {
		return err
	}
	asking := joinRun{call: b.call, yes: b.yes, oneWay: oneWayNotes[b.folder.Settings.Mode]}
	if yes, err := asking.decide(ctx, node.PreviewOf(*preview)); !yes || err != nil {
		return cmp.Or(err, node.ErrDeclined)
	}
	_, err = b.tryJoin(ctx, true)
	return err
}

// tryJoin joins and syncs, or returns the preview of a merge.
func (b *storeSetup) tryJoin(ctx context.Context, merge bool) (*control.StorePreview, error) {
	var j control.StoreJoin
	err := b.step(ctx, func(client *control.Client) (err error) {
		before := storeAddress(ctx, client)
		if j, err = control.JoinStore(ctx, client, b.access, merge); err != nil || j.Preview != nil {
			return err
		}
		b.moved = before != "" && before != storeAddress(ctx, client)
		return b.sync(ctx, client)
	})
	return j.Preview, err
}
