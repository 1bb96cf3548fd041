package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"path/filepath"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/server"
	"resonate/control"
)

func clientsCommand() command {
	return command{
		name:     "clients",
		operands: "[list|add NAME|revoke NAME] [-rights RIGHTS] [-json]",
		verbs:    []string{"list", "add", "revoke"},
		short:    "manage HTTP access for scripts on other machines",
		example: `resonate clients add build-7 -rights locks
resonate clients revoke build-7`,
		long: `"add" prints a token with which a client can call a daemon that runs with -http. The token is shown only
once. "revoke" invalidates it immediately. Tokens apply to this folder's node, and to nodes that share its
-http-keys.`,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			rights := control.RightBoth
			set.TextVar(&rights, "rights", control.RightBoth, "the new client's `rights`: locks, files or both")
			return func(ctx context.Context, operands []string) error {
				verb := "list"
				if len(operands) > 0 {
					verb = operands[0]
				}
				want, known := map[string]int{"list": 1, "add": 2, "revoke": 2}[verb]
				if !known || len(operands) > want || want == 2 && len(operands) != want {
					return failure.Usage{Command: "clients", Cause: "want list, add NAME or revoke NAME"}
				}
				folder, err := locate.Folder(*dir)
				if err != nil {
					return err
				}
				state, err := (&auditCall{console: c}).findState(ctx, folder)
				if err != nil {
					return err
				}
				keys, err := server.KeysDir(state)
				if errors.Is(err, fs.ErrNotExist) { // its daemon had another environment
					err = failure.New("", fmt.Errorf("%w on %s", control.ErrNoDaemon, display.Name(folder)), "start the daemon first, with its usual flags")
				}
				if err != nil {
					return err
				}
				clients := control.Clients(filepath.Join(keys, control.ClientsFolder))
				switch verb {
				case "add":
					return addClient(c, clients, operands[1], rights, *asJSON)
				case "revoke":
					return revokeClient(c, clients, operands[1])
				}
				return listClients(c, clients, *asJSON)
			}
		},
	}
}

func addClient(c console, clients control.Clients, name string, rights control.Rights, asJSON bool) error {
	token, err := clients.Add(name, rights)
	switch {
	case errors.Is(err, fs.ErrExist):
		return failure.New("add client "+display.Name(name), errors.New("a client with that name already exists"), "choose another name, or first: resonate clients revoke "+name)
	case err != nil:
		return err
	case asJSON:
		return printJSON(c.Out, map[string]string{"name": name, "rights": rights.String(), "token": token})
	}
	_, err = fmt.Fprintln(c.Out, token)
	return err
}

func revokeClient(c console, clients control.Clients, name string) error {
	err := clients.Revoke(name)
	if errors.Is(err, control.ErrNotFound) {
		return failure.New("", err, "list the clients with: resonate clients")
	}
	if err == nil {
		_, err = fmt.Fprintf(c.Out, "revoked: %s\n", name)
	}
	return err
}

func listClients(c console, clients control.Clients, asJSON bool) error {
	list, err := clients.List()
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(c.Out, list)
	}
	for _, a := range list {
		if _, err := fmt.Fprintf(c.Out, "%-24s  %-5s  since %s\n", a.Name, a.Rights, a.Made.Format("2006-01-02 15:04")); err != nil {
			return err
		}
	}
	return nil
}
