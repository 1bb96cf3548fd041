package web

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"resonate/internal/ui/web/signin"
)

type failingManager struct{ Manager }

type advisedError struct{ error }

func (advisedError) Advice() string { return "try again" }

func (failingManager) Calls() map[string]Call { return nil }

func (failingManager) Start(_ context.Context, path string) error {
	return advisedError{errors.New("cannot start " + path)}
}

func manageRequest(route string, signedIn bool) *httptest.ResponseRecorder {
	s := &Server{o: Options{Manager: failingManager{}}, signIns: signin.New("", "")}
	token := "wrong"
	if signedIn {
		token = s.signIns.Admit("", "").Token
	}
	method, path, _ := strings.Cut(route, " ")
	r := httptest.NewRequest(method, "http://127.0.0.1"+path, strings.NewReader("path=/docs"))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Authorization", "Bearer "+token)
	w := httptest.NewRecorder()
	s.handler().ServeHTTP(w, r)
	return w
}

func TestManageRoutesNeedTheToken(t *testing.T) {
	for route := range CallsOf(failingManager{}) {
		if got := manageRequest(route, false).Code; got != http.StatusUnauthorized {
			t.Errorf("%s: got status %d, want 401", route, got)
		}
	}
}

func TestManageFailureHasItsRemedy(t *testing.T) {
	w := manageRequest("POST /manage/start", true)
	if want := `{"message":"cannot start /docs","remedy":"try again"}` + "\n"; w.Code != http.StatusInternalServerError || w.Body.String() != want {
		t.Errorf("got %d %q, want 500 %q", w.Code, w.Body, want)
	}
}
