package locate

import (
	"context"
	"time"

	"resonate/internal/control"
)

// AnswerTime is how long a daemon may take for its status before it is taken to be frozen.
const AnswerTime = 10 * time.Second

// Daemon returns the status of the daemon of the folder top. It returns nil if none answers, or only a temporary node.
func Daemon(ctx context.Context, top string) *control.Status {
	ctx, cancel := context.WithTimeout(ctx, AnswerTime)
	defer cancel()
	if status, err := Status(ctx, top); err == nil && !status.Temporary {
		return status
	}
	return nil
}

// HasDaemon reports whether the folder top has a node that is not temporary.
func HasDaemon(ctx context.Context, top string) bool { return Daemon(ctx, top) != nil }
