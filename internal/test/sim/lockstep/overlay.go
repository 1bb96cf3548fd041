package lockstep

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A Substitution changes a source file for one build. The file on disk stays as it is.
type Substitution struct {
	File       string
	Old, New   string // Old must occur exactly once in the file. If Old is empty, the file is new.
	Everywhere bool   // Old may occur more than once
}

var (
	//go:embed runtime.go.txt
	runtimeSource string
	//go:embed syscall.go.txt
	syscallSource string
	//go:embed poll.go.txt
	pollSource string
	//go:embed maps.go.txt
	mapsSource string
)

func replace(file, old, new string) Substitution { return Substitution{File: file, Old: old, New: new} }

// after inserts code after an anchor. It adds no line, so tracebacks still match the installed source.
func after(file, anchor, code string) Substitution { return replace(file, anchor, anchor+code) }

// rehash makes a file of Go's map implementation call another hash function, which does not hash addresses.
func rehash(file, old, new string) Substitution {
	return Substitution{File: mapsDir + file, Old: old + "(", New: new + "(typ, ", Everywhere: true}
}

const (
	mapsDir  = "internal/runtime/maps/"
	results3 = "(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {"
	results6 = "(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {"
	offer3   = "if runtime.LockstepInside() { return lockstepSyscall(trap, [6]uintptr{a1, a2, a3}) };"
	offer6   = "if runtime.LockstepInside() { return lockstepSyscall(trap, [6]uintptr{a1, a2, a3, a4, a5, a6}) };"
	bindF    = "k, given := runtime.LockstepCurrent(), f; f = func() { runtime.LockstepEnter(k); given() };"
	poller   = "internal/poll/fd_poll_runtime.go"
	sameID   = "if runtime.LockstepInside() { return 1000 };"
	notInRun = "if LockstepInside() { return };"
)

// changesToGo lists all changes that the patched build makes below GOROOT/src.
var changesToGo = []Substitution{
	{File: "runtime/lockstep.go", New: runtimeSource},
	{File: "syscall/lockstep_linux.go", New: syscallSource},
	{File: "internal/poll/lockstep_linux.go", New: pollSource},
	{File: mapsDir + "lockstep.go", New: mapsSource},

	// The seed decides which goroutine runs next.
	after("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {",
		"if gp.bubble != nil { lockstepReady(gp); return };"),
	replace("runtime/proc.go", "\t// Poll network.\n",
		"if lockstep.count > 0 { return lockstepPick(), false, false }\n"),
	after("runtime/proc.go", "func Gosched() {", "if LockstepInside() { goyield(); return };"),
	after("runtime/sema.go", "func internal_sync_nanotime() int64 {", "if LockstepInside() { return 1 };"),

	// Time passes while a goroutine waits for a mutex, so its holder may wait for a slow disk.
	after("runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
		"waitReasonSyncMutexLock: true, waitReasonSemacquire: true,"+
			"waitReasonSyncRWMutexLock: true, waitReasonSyncRWMutexRLock: true,"),

	// All randomness comes from the seed: hashes, map order, select, simultaneous timers, math/rand.
	after("runtime/rand.go", "func bootstrapRand() uint64 {", "if !mainStarted { return 0x9e3779b97f4a7c15 };"),
	after("runtime/rand.go", "func rand() uint64 {", "if mainStarted { return lockstepMapRand() };"),
	replace("runtime/select.go", "cheaprandn(", "lockstepBelow("),
	replace("runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(lockstepNext())"),
	replace("math/rand/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.lockstepRand"),
	replace("math/rand/v2/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.lockstepRand"),
	replace("os/tempfile.go", "runtime_rand runtime.rand", "runtime_rand runtime.lockstepRand"),

	// The order of a map does not depend on addresses.
	rehash("map.go", "typ.Hasher", "lockstepHash"),
	rehash("table.go", "typ.Hasher", "lockstepHash"),
	rehash("runtime.go", "typ.Hasher", "lockstepHash"),
	rehash("runtime_fast64.go", "memHash64AES", "lockstepHash64"),
	rehash("runtime_fast64.go", "memHash64Fallback", "lockstepHash64"),
	replace(mapsDir+"table.go", "const maxTableCapacity = 1024", "const maxTableCapacity = 1 << 15"),
	replace(mapsDir+"table.go", "if t.capacity > math.MaxUint16/maxAvgGroupLoad {",
		"if t.capacity > math.MaxUint16/maxAvgGroupLoad { return t.capacity / abi.MapGroupSlots * maxAvgGroupLoad;"),

	// A run has two processors on every machine, no threads of its own, and no garbage collection.
	after("runtime/debug.go", "func NumCPU() int {", "if LockstepInside() { return 2 };"),
	after("runtime/proc.go", "func LockOSThread() {", notInRun),
	after("runtime/mheap.go", "func runtime_debug_freeOSMemory() {", notInRun),

	// A run has the same user ID and process ID, whoever runs the tests.
	after("os/proc.go", "func Geteuid() int {", sameID),
	after("os/proc.go", "func Getegid() int {", sameID),
	after("os/exec.go", "func Getpid() int {", sameID),

	// Each goroutine has a kernel, which the goroutines that it starts inherit.
	after("runtime/runtime2.go", "\tvalgrindStackID uintptr\n", "kernel LockstepKernel;"),
	after("runtime/proc.go", "newg.parentGoid = callergp.goid", "; newg.kernel = callergp.kernel"),
	after("time/sleep.go", "func AfterFunc(d Duration, f func()) *Timer {", bindF),
	after("time/sleep.go", "import (", `"runtime";`),
	after("context/context.go", "func AfterFunc(ctx Context, f func()) (stop func() bool) {", bindF),
	after("context/context.go", "import (", `"runtime";`),
	after("syscall/syscall_linux.go", "func Syscall"+results3, offer3),
	after("syscall/syscall_linux.go", "func Syscall6"+results6, offer6),
	after("syscall/syscall_linux.go", "func RawSyscall6"+results6, offer6),
	replace("internal/syscall/unix/fcntl_unix.go", "val, errno := fcntl(int32(fd), int32(cmd), int32(arg))",
		"r, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(fd), uintptr(cmd), uintptr(arg)); val := int32(r)"),

	// A simulated kernel replaces the poller, too.
	after(poller, "type pollDesc struct {", "simulated *FD;"),
	after(poller, "func (pd *pollDesc) init(fd *FD) error {", "if hasKernel() { return pd.simulate(fd) };"),
	after(poller, "func (pd *pollDesc) pollable() bool {", "if pd.simulated != nil { return true };"),
	after(poller, "func (pd *pollDesc) evict() {", "if pd.simulated != nil { _ = pd.ask(askEvict) };"),
	after(poller, "func (pd *pollDesc) wait(mode int, isFile bool) error {",
		"if pd.simulated != nil { return pd.await(isFile) };"),
}

// Apply returns the changed sources by path. The files of the substitutions are relative to root.
func Apply(root string, substitutions []Substitution) (map[string]string, error) {
	sources := make(map[string]string)
	for _, s := range substitutions {
		path := filepath.Join(root, s.File)
		if s.Old == "" {
			sources[path] = s.New
			continue
		}
		if _, read := sources[path]; !read {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			sources[path] = string(text)
		}
		if n := strings.Count(sources[path], s.Old); n == 0 || n > 1 && !s.Everywhere {
			return nil, fmt.Errorf("%s has %q %d times, want once: fit the substitution to the file", path, s.Old, n)
		}
		sources[path] = strings.ReplaceAll(sources[path], s.Old, s.New)
	}
	return sources, nil
}

// writeOverlay writes the sources into dir, and returns the file to pass to the go command's -overlay flag.
func writeOverlay(dir string, sources map[string]string) (string, error) {
	replace := make(map[string]string)
	for path, text := range sources {
		replace[path] = filepath.Join(dir, strconv.Itoa(len(replace))+"-"+filepath.Base(path))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}
