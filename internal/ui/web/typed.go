package web

import (
	"context"
	"net/url"
	"os"

	"resonate/internal/ui/web/pasted"
)

// typedPaths lists the routes whose "path" the user has typed or pasted. The others get the exact path of a folder.
var typedPaths = []string{
	"GET /manage/warning", "GET /manage/directories", "POST /manage/add", "POST /manage/join", "POST /manage/join-store",
	"POST /manage/accept", "POST /manage/accept-below",
}

// withTypedPath returns call for a "path" that may have quotes or variables, or be a file URL.
func (call Call) withTypedPath() Call {
	return func(ctx context.Context, form url.Values) (any, error) {
		path, err := pasted.Path(form.Get("path"), os.Getenv)
		if err != nil {
			return nil, err
		}
		form.Set("path", path)
		return call(ctx, form)
	}
}

// invitationOf returns the fields "address" and "code", of which either may hold a whole join command.
func invitationOf(form url.Values) pasted.Invitation {
	for _, field := range []string{"address", "code"} {
		if inv, ok := pasted.Join(form.Get(field)); ok {
			return inv
		}
	}
	return pasted.Invitation{Address: form.Get("address"), Code: form.Get("code")}
}
