package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"resonate/internal/ui/display"
)

// print prints v with -json, and otherwise the text.
func (c *call) print(v any, text string) error {
	if c.asJSON {
		return printJSON(c.Out, "", v)
	}
	_, err := io.WriteString(c.Out, text)
	return err
}

// printList prints the list with -json. Otherwise it prints a line for each item, or the text none if there is no item.
func printList[T any](c *call, list []T, none string, line func(T) string) error {
	if c.asJSON || len(list) == 0 {
		return c.print(list, none)
	}
	var b strings.Builder
	for _, item := range list {
		b.WriteString(line(item) + "\n")
	}
	return c.print(list, b.String())
}

// printCount prints how many things were done, as in "pinned 2 paths".
func (c *call) printCount(done string, n int, thing string) error {
	return c.print(map[string]int{done: n}, done+" "+display.Count(n, thing, thing+"s")+"\n")
}

// printJSON writes v as indented JSON, without escaping HTML characters. All lines but the first begin with prefix.
func printJSON(w io.Writer, prefix string, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent(prefix, "  ")
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	return nil
}

// A jsonList streams a list in the format of printJSON, so that it is never in memory as a whole.
type jsonList struct {
	w      io.Writer
	prefix string // how far the list is indented
	before string // what comes before it, on its first line
	count  int
}

func (l *jsonList) add(v any) error {
	before := ",\n"
	if l.count == 0 {
		before = l.before + "[\n"
	}
	l.count++
	var b strings.Builder
	if err := printJSON(&b, l.prefix+"  ", v); err != nil {
		return err
	}
	_, err := io.WriteString(l.w, before+l.prefix+"  "+strings.TrimSuffix(b.String(), "\n"))
	return err
}

// end closes the list. Inside an object, it writes no newline.
func (l *jsonList) end() error {
	text := "\n" + l.prefix + "]"
	if l.count == 0 {
		text = l.before + "[]"
	}
	if l.prefix == "" {
		text += "\n"
	}
	_, err := io.WriteString(l.w, text)
	return err
}
