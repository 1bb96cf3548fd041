package node

import "resonate/internal/network/sshlogin"

// A login is a parsed address, as contacts.go still needs it. Package sshlogin runs the commands, and explains their
// errors.
type login struct{ sshlogin.Address }

func parseLogin(addr string) (login, error) {
	a, err := sshlogin.Parse(addr)
	return login{a}, err
}

func (l login) script(script string) []string { return []string{l.Script(script)} }
func (l login) explain(err error) error       { return l.Explain(err) }
