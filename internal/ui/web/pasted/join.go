package pasted

import (
	"regexp"
	"strings"
)

// An Invitation is the arguments of resonate join.
type Invitation struct {
	Address string `json:"address"`
	Code    string `json:"code"`
	Path    string `json:"path"` // "" if there is no -dir
}

var (
	joinCommand = regexp.MustCompile("resonate(?:\\.exe)?[\\s\u00a0]+join[\\s\u00a0]+([^\n`]*)")
	flag        = regexp.MustCompile(`^[-–—]+([a-z-]+)(?:=(.*))?$`) // mail programs make long dashes
)

// Join finds the first resonate join command in a text. It also takes the command's arguments alone, if the address
// has a port. It does not check the address or the code.
func Join(text string) (inv Invitation, ok bool) {
	command := joinCommand.FindStringSubmatch(strings.ReplaceAll(text, "\\\n", " "))
	if command != nil {
		text = command[1]
	}
	args, _ := words(text) // what follows the command may be prose
	var operands []string
	complete := false
	for i := 0; i < len(args); i++ {
		f := flag.FindStringSubmatch(args[i])
		complete = complete || f != nil && len(operands) >= 2
		switch {
		case f == nil && !complete:
			operands = append(operands, args[i])
		case f == nil || f[1] != "dir" || inv.Path != "":
		case f[2] != "":
			inv.Path = f[2]
		case i+1 < len(args):
			i++
			inv.Path = args[i]
		}
	}
	if len(operands) < 2 || command == nil && !strings.Contains(operands[0], ":") {
		return Invitation{}, false
	}
	inv.Address, inv.Code = operands[0], strings.Join(operands[1:], " ")
	return inv, true
}
