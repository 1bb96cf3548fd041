package config

import (
	"bytes"
	"errors"
	"slices"

	"resonate/pkg/fs/pathwatch"
)

const meteredKey = "metered"

// meteredValue is a flag value.
type meteredValue string

func (m *meteredValue) String() string { return string(*m) }

func (m *meteredValue) Set(value string) error {
	if *m = meteredValue(value); !slices.Contains([]string{"auto", "true", "false"}, value) {
		return errors.New("want auto, true or false")
	}
	return nil
}

// Metered returns the machine's setting of that name. isSet is false if the system decides.
func (h Homes) Metered() (on, isSet bool) {
	path := h.Store().SettingsPath()
	text, _ := pathwatch.ReadFile(path)            // the host reports errors
	if !bytes.Contains(text, []byte(meteredKey)) { // this is asked before each download
		return false, false
	}
	stored, _ := parseMachine(path, string(text))
	value := stored.Values[meteredKey]
	return value == "true", value == "true" || value == "false"
}
