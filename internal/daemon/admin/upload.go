package admin

import (
	"context"
	"slices"

	"resonate/internal/control"
	"resonate/internal/ui/health"
	"resonate/pkg/sys/process"
)

// UploadLast has a daemon that is about to be stopped upload its last changes. It returns what its store lacks then,
// or "". begin is called unless there is nothing to do.
func UploadLast(ctx context.Context, client *control.Client, begin func()) (lacking string) {
	status, err := client.Status(ctx)
	if err != nil || status.Store == nil || !status.Store.Running { // the stop reports the error
		return ""
	}
	if !status.Store.Uploaded && status.Paused == nil {
		begin()
	}
	store, err := client.FlushStore(ctx)
	if err != nil || store.Uploaded { // the daemon also uploads while it stops
		return ""
	}
	return health.NotInStore(store)
}

// UploadAll is UploadLast for all folders. It returns those whose stores lack something, or whose mounts are in use.
func (m *Manager) UploadAll(ctx context.Context) []Outcome {
	all, _ := m.withAll(ctx, func(ctx context.Context, client *control.Client, o *Outcome) error {
		o.Lacking = UploadLast(ctx, client, func() {})
		o.Programs = MountUsers(ctx, client)
		return nil
	})
	return slices.DeleteFunc(all, func(o Outcome) bool { return o.Lacking == "" && len(o.Programs) == 0 })
}

// MountUsers describes the programs that use the mount of a daemon.
func MountUsers(ctx context.Context, client *control.Client) []string {
	status, err := client.Status(ctx)
	if err != nil || status.Mount == "" { // the stop reports the error
		return nil
	}
	return process.Using(status.Mount)
}
