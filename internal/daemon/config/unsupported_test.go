package config

import (
	"strings"
	"testing"
)

func TestWindowsRefusesWhatItLacks(t *testing.T) {
	for key, value := range map[string]string{"mount": "auto", "lazy": "true", "keep-owner": "true", "discover": "true"} {
		s := New()
		if err := s.Set(key, value); err != nil {
			t.Fatal(err)
		}
		if err := s.checkOn("windows"); err == nil || !strings.Contains(err.Error(), key+" is not available on Windows") {
			t.Errorf("%s on Windows: got %v, want a refusal that names it", key, err)
		}
		if err := s.checkOn("linux"); err != nil {
			t.Errorf("%s on Linux: %v", key, err)
		}
	}
}
