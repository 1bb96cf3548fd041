package main

import (
	"context"

	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/lockrun"
	"resonate/control"
)

// withDaemon finds the folder and its daemon and hands both to do.
func withDaemon(ctx context.Context, dir string, do func(top string, client *control.Client) error) error {
	top, err := locate.Folder(dir)
	if err != nil {
		return err
	}
	client, err := locate.Dial(ctx, top)
	if err != nil {
		return err
	}
	defer client.Close()
	return lockrun.ExplainPause(ctx, client, do(top, client))
}

// optionalPath returns the only operand as a path in the folder, or "" for the whole folder.
func optionalPath(top string, operands []string) (string, error) {
	if len(operands) == 0 {
		return "", nil
	}
	return locate.Path(top, operands[0])
}
