package localnodes

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"resonate/internal/ui/display"
)

// generatedFiles is the size of the generated tree, which is used if Go is not installed.
const generatedFiles = 3000

// windowsFiles is the size of the tree on Windows. The demo is a quick check of the machine there, and each file is
// flushed by itself, and read by the virus scanner.
const windowsFiles = 300

// chooseTree returns the directory to copy, or "" and the number of files to generate.
func chooseTree(ctx context.Context) (source string, files int) {
	if runtime.GOOS == "windows" {
		return "", windowsFiles
	}
	return goSources(ctx), generatedFiles
}

// editable bounds the size of the files that the demo edits.
const editable = 256 << 10

// goSources returns the sources of the installed Go, about ten thousand real files, or else "".
func goSources(ctx context.Context) string {
	cmd := exec.CommandContext(ctx, "go", "env", "GOROOT")
	cmd.Dir = os.TempDir()                              // not the go.mod of whoever runs the demo
	cmd.Env = append(os.Environ(), "GOTOOLCHAIN=local") // nothing to be fetched
	out, err := cmd.Output()
	if dir := filepath.Join(strings.TrimSpace(string(out)), "src"); err == nil && isDirectory(dir) {
		return dir
	}
	return ""
}

// demoTree describes the files that were put into a folder.
type demoTree struct {
	files    int      // all of them
	editable []string // files small enough to edit, relative to the folder
}

// copyTree copies a tree with modes and times, all of it made writable for its owner.
func copyTree(ctx context.Context, dst, src string) (demoTree, error) {
	var p demoTree
	err := walk(ctx, src, func(path, rel string, info fs.FileInfo) error {
		to := filepath.Join(dst, rel)
		switch {
		case info.IsDir():
			return os.Mkdir(to, info.Mode().Perm()|0o700)
		case info.Mode().Type() == fs.ModeSymlink:
			target, err := os.Readlink(path)
			if err != nil {
				return err
			}
			return os.Symlink(target, to)
		case !info.Mode().IsRegular():
			return nil
		}
		p.files++
		if info.Size() <= editable {
			p.editable = append(p.editable, rel)
		}
		return copyFile(to, path, info)
	})
	if err != nil {
		return demoTree{}, fmt.Errorf("copy the tree %s: %w", display.Name(src), err)
	}
	return p, nil
}

func copyFile(dst, src string, info fs.FileInfo) error {
	in, err := os.Open(src)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(dst, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm()|0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err := cmp.Or(err, out.Close()); err != nil {
		return err
	}
	return os.Chtimes(dst, info.ModTime(), info.ModTime())
}

// generateTree writes a tree that resembles source code: many small files, some large ones, a few levels deep.
func generateTree(ctx context.Context, dir string, files int) (demoTree, error) {
	random := rand.New(rand.NewPCG(1, 2))
	p, parts := demoTree{files: files}, files/75
	for i := range files {
		if ctx.Err() != nil {
			return demoTree{}, ctx.Err()
		}
		rel := filepath.Join(fmt.Sprintf("part%02d", i%parts), fmt.Sprintf("section%d", i%7), fmt.Sprintf("file%04d.txt", i))
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, rel)), 0o755); err != nil {
			return demoTree{}, fmt.Errorf("generate the tree: %w", err)
		}
		var text strings.Builder
		for range 1 << random.IntN(11) {
			fmt.Fprintf(&text, "line %d of %s\n", random.Uint32(), rel)
		}
		if err := os.WriteFile(filepath.Join(dir, rel), []byte(text.String()), 0o644); err != nil {
			return demoTree{}, fmt.Errorf("generate the tree: %w", err)
		}
		p.editable = append(p.editable, rel)
	}
	return p, nil
}
