package control

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"
)

func TestVersionKeepsItsBytes(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	sent, got := Version{HistoryVersion{Path: "n\xc3", Time: at, MTime: at, Size: 7}, "desk", "note", "o\xc3", "p\xc3", "deleted", 2}, Version{}
	text, err := json.Marshal(sent)
	if err = errors.Join(err, json.Unmarshal(text, &got)); err != nil || got != sent {
		t.Errorf("got %+v, %v, want %+v", got, err, sent)
	}
}

func TestRestoreErrorSurvives(t *testing.T) {
	sent := &RestoreError{Missing: []Problem{{Path: "n\xc3", Cause: "c", Remedy: "r"}}, Unasked: []string{"u"}, NotKept: true}
	c := start(t, socketName(t), &fake{err: sent})
	if _, err := Restore(t.Context(), c, RestoreTarget{Path: "d"}); !reflect.DeepEqual(err, error(sent)) || !errors.Is(err, ErrNotFound) {
		t.Errorf("got %#v, want %#v, which is ErrNotFound", err, sent)
	}
}
