package localnodes

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"resonate/cmd/resonate/internal/display"
)

// generatedFiles is the size of the generated tree, which is used if Go is not installed.
const generatedFiles = 3000

// editable bounds the size of the files that the demo edits.
const editable = 256 << 10

// treeSource is where the demo's tree comes from.
type treeSource struct {
	dir   string // "" for a generated one
	title string
}

// goSources returns the sources of the installed Go, about ten thousand real files, or else the generated tree.
func goSources(ctx context.Context) treeSource {
	generated := treeSource{title: "a generated tree"}
	cmd := exec.CommandContext(ctx, "go", "env", "GOROOT")
	cmd.Dir = os.TempDir()                              // not the go.mod of whoever runs the demo
	cmd.Env = append(os.Environ(), "GOTOOLCHAIN=local") // nothing to be fetched
	out, err := cmd.Output()
	if err != nil {
		return generated
	}
	dir := filepath.Join(strings.TrimSpace(string(out)), "src")
	if st, err := os.Stat(dir); err != nil || !st.IsDir() {
		return generated
	}
	return treeSource{dir: dir, title: dir}
}

// demoTree describes the files that were put into a folder.
type demoTree struct {
	files    int      // all of them
	editable []string // files small enough to edit, relative to the folder
}

// fillTree copies or generates the tree in dir.
func fillTree(ctx context.Context, dir string, source treeSource) (demoTree, error) {
	if source.dir == "" {
		return generateTree(ctx, dir)
	}
	return copyTree(ctx, dir, source.dir)
}

// copyTree copies a tree with modes and times, all of it made writable for its owner.
func copyTree(ctx context.Context, dst, src string) (demoTree, error) {
	var p demoTree
	err := filepath.WalkDir(src, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		rel, err := filepath.Rel(src, path)
		if err != nil || rel == "." {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		to := filepath.Join(dst, rel)
		switch {
		case e.IsDir():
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

func copyFile(dst, src string, info fs.FileInfo) (err error) {
	in, err := os.Open(src)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(dst, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm()|0o600)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := out.Close(); err == nil {
			err = closeErr
		}
		if err == nil {
			err = os.Chtimes(dst, info.ModTime(), info.ModTime())
		}
	}()
	_, err = io.Copy(out, in)
	return err
}

// generateTree writes a tree that resembles source code: many small files, some large ones, a few levels deep.
func generateTree(ctx context.Context, dir string) (demoTree, error) {
	random := rand.New(rand.NewPCG(1, 2))
	p := demoTree{files: generatedFiles}
	for i := range generatedFiles {
		if ctx.Err() != nil {
			return demoTree{}, ctx.Err()
		}
		rel := filepath.Join(fmt.Sprintf("part%02d", i%40), fmt.Sprintf("section%d", i%7), fmt.Sprintf("file%04d.txt", i))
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
