package main

import (
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/network/members"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/web"
)

// partRows has a line for each command with -dir and each of its verbs, by what happens to a part: first if -dir names
// it, then if it is the working directory. The command is "refused", gets the "folder" or the "part", or is left to
// itself ("-"), which for a working directory usually means the folder. No line that grants access or gives up a folder
// may get the folder.
var partRows = map[[2]string]string{
	{"refused", "refused"}: `offer x, remove, leave, forget-folder, clients add x, peers trust x, peers forget x, store remove, service uninstall`,
	{"part", "refused"}: `invite, serve, store create x, store join x, start -peer=h:1, start -http=127.0.0.1:1, start -allow-other,
		sync -peer=h:1, service install -peer=h:1, service install -name=new -peer=h:1,
		config set peer=h:1, config set http=127.0.0.1:1`,
	{"part", "part"}: `devices add x`,
	{"part", "-"}: `daemon, join x y, offers list, offers accept x, offers decline x, offers withdraw x, cluster run, start, service install,
		config set max-send=1MB, ignore list, ignore add x, ignore remove x, sync me@h:x`,
	{"folder", "-"}: `status, why x, wait, check, history list, restore x, held list, held approve, held revert, conflicts list,
		conflicts show x, conflicts diff x, conflicts resolve x, select list, select only x, select add x, select remove x, select all,
		select none, pause, resume, stop, selftest, audit list, audit verify, tree, lost list, lost accept, pin, unpin x, lock x, unlock x,
		locks list, events, hooks list, hooks add x, hooks remove x, on-change, elect x, run-once x, invite -cancel, sync, config show,
		config check, service status, service logs, peers list, peers id, peers rename x y, devices list, devices remove x, clients list,
		clients revoke x, cluster status, cluster take-over, store show, store check, store resume`,
}

// folderWithPart returns a stopped folder, a directory in it, and the environment of their user.
func folderWithPart(t *testing.T) (top, part string, h config.Homes, env func(string) string) {
	home := locate.RealPath(t.TempDir())
	top, part = filepath.Join(home, "docs"), filepath.Join(home, "docs", "part")
	env = func(name string) string { return map[string]string{"HOME": home, "LOCALAPPDATA": home}[name] }
	h, err := config.FindHomes(env)
	if err == nil {
		err = os.MkdirAll(part, 0o755)
	}
	if err == nil {
		err = patterns.Stopped{Dir: top, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime}.BeforeStart(nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopFolders(home) })
	return top, part, h, env
}

func TestEachCommandSaysHowItTreatsAPart(t *testing.T) {
	top, part, _, env := folderWithPart(t)
	t.Chdir(part)
	outcome := func(cmd command, args ...string) string {
		set := cmd.flags()
		flags, operands, _ := partition(args, takesValue(set))
		if err := set.Parse(flags); err != nil {
			t.Fatalf("%s %q: %v", cmd.name, args, err)
		}
		if cmd.resolvePart(t.Context(), set, operands, env) != nil {
			return "refused"
		}
		return map[string]string{top: "folder", part: "part", "": "-"}[set.Lookup("dir").Value.String()]
	}
	covered := map[string]bool{}
	for want, lines := range partRows {
		for line := range strings.SplitSeq(lines, ",") {
			words := strings.Fields(line)
			covered[words[0]], covered[strings.Join(words[:min(len(words), 2)], " ")] = true, true
			cmd, _ := find(commands(), words[0])
			got := [2]string{outcome(cmd, slices.Concat(words[1:], []string{"-dir", part})...), outcome(cmd, words[1:]...)}
			if got != want {
				t.Errorf("%q: got %q, want %q", words, got, want)
			}
			if got := outcome(cmd, slices.Concat(words[1:], []string{"-dir", top})...); got != "folder" {
				t.Errorf("%q with the whole folder: got %q", words, got)
			}
		}
	}
	for _, cmd := range commands() {
		lacksRow := !covered[cmd.name] || slices.ContainsFunc(cmd.verbs, func(verb string) bool { return !covered[cmd.name+" "+verb] })
		if cmd.flags().Lookup("dir") != nil && lacksRow {
			t.Errorf("%s or one of its verbs is not in partRows: say how it treats a part", cmd.name)
		}
	}
}

// Each route of the page below /manage/ is in one of these lists.
const (
	// These fail if "path" is a part.
	refusingRoutes = `add join join-store accept offer offer/read-only remove start restart stop settings gitignore log machines`
	// These take no folder, or grant nothing. accept-below takes the parent of a new folder, and machine/offer leaves
	// out the paths that are not folders.
	otherRoutes = `about directories warning pasted last-copies offers decline withdraw this-machine accept-below machine/offer
		machine/removal machine/remove machine/keep machine/rename machine/address`
)

func TestEachRouteOfThePageSaysHowItTreatsAPart(t *testing.T) {
	top, part, h, env := folderWithPart(t)
	nobody, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer nobody.Close()
	form := url.Values{"path": {part}, "address": {nobody.Addr().String()}, "code": {members.NewCode(members.Key{1}).String()}}
	for route, call := range web.CallsOf(admin.New(h, env)) {
		switch _, name, _ := strings.Cut(route, " /manage/"); {
		case slices.Contains(strings.Fields(refusingRoutes), name):
			if _, err := call(t.Context(), form); err == nil || !strings.Contains(err.Error(), filepath.Base(part)) {
				t.Errorf("%s: got %v, want a refusal that names the part", route, err)
			}
		case !slices.Contains(strings.Fields(otherRoutes), name):
			t.Errorf("%s is in no list: say how it treats a part", route)
		}
	}
	if !locate.HasMarker(top) || locate.HasMarker(part) {
		t.Error("the folder was given up, or its part has become one")
	}
}

// Each route of a daemon below /v1/ is in one of these lists. A part has no socket, so only an argument can name one.
const (
	// These grant access to the folder or give it up, and take no path.
	wholeRoutes = `invite invite/read-only invite/reusable members/trust members/forget leave logins/meet store/create store/join store/remove`
	// These grant access, and confine it to the directory that they get.
	confinedRoutes = `devices/add devices/add/limited`
	// These do neither.
	harmlessRoutes = `audit browse check conflicts conflicts/base conflicts/diff conflicts/merged conflicts/resolve conflicts/show
		conflicts/text connect devices devices/connect devices/remove directory events held held/approve held/revert history
		history/all history/content history/copies history/deleted history/deleted/last history/deleted/restore
		history/deleted/restore/preview history/last history/restore history/restore/preview hooks/reload ignore ignore/add
		ignore/comments ignore/lines ignore/remove invite/cancel listing locks locks/cached locks/force locks/lock locks/renew
		locks/settle locks/taken locks/unlock locks/watch logins/dial lost lost/accept machines/refresh members
		members/last-copies members/rename offers/connect offers/refresh only-here pause pins pins/add pins/remove quorum
		quorum/take-over relay reload resume selection selection/change send-last status stop store store/check store/flush
		store/prepare store/resume store/sync sync tree wait whole why yield`
)

func TestEachRouteOfADaemonSaysHowItTreatsAPart(t *testing.T) {
	listed := strings.Fields(wholeRoutes + " " + confinedRoutes + " " + harmlessRoutes)
	files, _ := filepath.Glob("../../internal/control/*.go")
	if len(files) == 0 {
		t.Skip("the source is not here")
	}
	route := regexp.MustCompile(`"(?:[A-Z]+ )?/v1/([^"]+)"`)
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range route.FindAllStringSubmatch(string(source), -1) {
			if !slices.Contains(listed, m[1]) {
				t.Errorf("/v1/%s is in no list: say how it treats a part", m[1])
			}
		}
	}
}
