package main

import (
	"fmt"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
)

// withAll runs the -all form of a command that otherwise takes a folder.
func withAll(c *call, operands []string, do func(*admin.Manager) error) error {
	if len(operands) > 0 || c.dir != "" && c.dir != c.Env(config.Variable("dir")) {
		return c.usage("-all takes no folder")
	}
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	return do(admin.New(h, c.Env))
}

// An outcome is what -all -json prints for one folder.
type outcome struct {
	Folder    string          `json:"folder"`
	Paused    *control.Paused `json:"paused,omitempty"`
	WasPaused bool            `json:"was_paused,omitempty"`
	Error     string          `json:"error,omitempty"`
}

// printOutcomes prints a line for each folder. It fails if the action has failed for any.
func printOutcomes(c *call, all []admin.Outcome, line func(admin.Outcome) string) error {
	list, failed := []outcome{}, 0
	var text strings.Builder
	if len(all) == 0 {
		text.WriteString("no folder is running\n")
	}
	for _, o := range all {
		one, words := outcome{o.Path, o.Paused, o.WasPaused, ""}, ""
		if o.Err == nil {
			words = line(o)
		} else {
			one.Error = control.ErrorText(o.Err)
			words, failed = "failed: "+display.Text(one.Error)+"\n", failed+1
		}
		list = append(list, one)
		text.WriteString(display.Name(o.Path) + ": " + words)
	}
	if err := c.print(list, text.String()); err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("%s has failed for %d of %s", c.cmd.name, failed, display.Count(len(all), "folder", "folders"))
}
