package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"path/filepath"

	"resonate/internal/control"
	"resonate/internal/daemon/runner"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func clientsCommand() command {
	return command{
		name:     "clients",
		operands: "[list|add NAME|revoke NAME] [-rights RIGHTS] [-json]",
		verbs:    []string{"list", "add", "revoke"},
		short:    "manage HTTP access for scripts on other machines",
		page:     "advanced/api",
		example:  "resonate clients add build-7 -rights locks",
		long: `"add" prints a token for a daemon that runs with -http. The token is shown only once. "revoke" ends its
access immediately.`,
		part: verbRules{"list": meansFolder, "revoke": meansFolder}.of,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			rights := control.RightBoth
			set.TextVar(&rights, "rights", control.RightBoth, "the new client's `rights`: locks, files or both")
			return func(ctx context.Context, operands []string) error {
				verb, names := c.verb(operands)
				if verb == "list" && len(names) > 0 || verb != "list" && len(names) != 1 {
					return c.usage("want list, add NAME or revoke NAME")
				}
				if err := c.findFolder(); err != nil {
					return err
				}
				state, err := findState(ctx, c)
				if err != nil {
					return err
				}
				keys, err := runner.KeysDir(state)
				if errors.Is(err, fs.ErrNotExist) { // its daemon had another environment
					err = failure.New("", fmt.Errorf("%w on %s", control.ErrNoDaemon, display.Name(c.dir)), "start the daemon first, with its usual flags")
				}
				if err != nil {
					return err
				}
				clients := control.Clients(filepath.Join(keys, control.ClientsFolder))
				switch verb {
				case "add":
					return addClient(c, clients, names[0], rights)
				case "revoke":
					return revokeClient(c, clients, names[0])
				}
				return listClients(c, clients)
			}
		},
	}
}

func addClient(c *call, clients control.Clients, name string, rights control.Rights) error {
	token, err := clients.Add(name, rights)
	switch {
	case errors.Is(err, fs.ErrExist):
		return failure.New("add client "+display.Name(name), errors.New("a client with that name already exists"), "choose another name, or first: resonate clients revoke "+name)
	case err != nil:
		return err
	}
	return c.print(map[string]string{"name": name, "rights": rights.String(), "token": token}, token+"\n")
}

func revokeClient(c *call, clients control.Clients, name string) error {
	err := clients.Revoke(name)
	if errors.Is(err, control.ErrNotFound) {
		return failure.New("", err, "list the clients with: resonate clients")
	}
	if err == nil {
		err = c.print(map[string]string{"revoked": name}, "revoked: "+name+"\n")
	}
	return err
}

func listClients(c *call, clients control.Clients) error {
	list, err := clients.List()
	if err != nil {
		return err
	}
	return printList(c, list, "", func(a control.ClientAccess) string {
		return fmt.Sprintf("%-24s  %-5s  since %s", a.Name, a.Rights, a.Made.Format("2006-01-02 15:04"))
	})
}
