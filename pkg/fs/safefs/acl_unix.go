//go:build unix

package safefs

func (*Root) inheritRights(Label, string, string) error { return nil }
