package health

import (
	"cmp"
	"fmt"
	"strings"

	"resonate/internal/control"
)

var (
	uploaded     = Verdict{Good, "uploaded", "Everything is uploaded", ""}
	notUploaded  = Verdict{Busy, "not uploaded yet", "Not uploaded yet", ""}
	storeFailing = Verdict{Warn, "problem with the store", "Problem with the store", ""}
	storeStopped = Verdict{Bad, "store stopped", "Store stopped", ""}
	withStore    = Verdict{Idle, inSync.State + " with the store", "In sync with the store", ""}
)

// OfStore returns the verdict on the store of a folder. It is Good if the machine can be turned off.
func OfStore(s control.Store, isPaused bool) Verdict {
	switch {
	case !s.Joined:
		return Verdict{Idle, "not used here", "Not used here", "other machines use it; to use it here: resonate store join ADDRESS"}
	case s.Stopped:
		return storeStopped.because(firstProblem(s))
	case isPaused:
		return paused.because(uploadState(s))
	case len(s.Problems) > 0:
		return storeFailing.because(firstProblem(s))
	case !s.Running:
		return Verdict{Idle, stopped.State, stopped.Label, uploadState(s)}
	case s.Activity == "uploading" && !s.Uploaded:
		return Verdict{Busy, "uploading", "Uploading", ""}
	case !s.Uploaded:
		return notUploaded.because(lacking(s))
	}
	return uploaded
}

func firstProblem(s control.Store) string {
	if len(s.Problems) == 0 {
		return ""
	}
	return s.Problems[0].String()
}

func uploadState(s control.Store) string {
	switch {
	case s.Uploaded:
		return "everything is uploaded"
	case lacking(s) != "":
		return "some changes are not uploaded: " + lacking(s)
	case s.Read == nil:
		return "the store has not been read yet"
	}
	return "some changes are not uploaded"
}

// lacking names what is not uploaded, as far as that is known.
func lacking(s control.Store) string {
	names := strings.Join(s.Pending, ", ")
	if more := s.Waiting.Files - len(s.Pending); more > 0 && names != "" {
		names += fmt.Sprintf(" and %d more", more)
	}
	if names != "" && s.Blocked != "" {
		names += "; "
	}
	return names + s.Blocked
}

// NotInStore says what a store lacks, and why.
func NotInStore(s control.Store) string {
	text := "not uploaded to the store: " + cmp.Or(lacking(s), "the latest changes")
	if cause := firstProblem(s); cause != "" {
		text += "; " + cause
	}
	return text
}

// storeTrouble returns the verdict on a folder whose store needs attention, and false for any other.
func storeTrouble(st control.Status) (Verdict, bool) {
	if st.Store == nil || st.Paused != nil {
		return Verdict{}, false
	}
	v := OfStore(*st.Store, false)
	return v, v.Level.worse(Idle)
}

// ofStore lists the problems of the store.
func ofStore(st control.Status) (list []Problem) {
	s := st.Store
	if s == nil || st.Paused != nil {
		return nil
	}
	for _, p := range s.Problems {
		if s.Stopped {
			list = append(list, other(Bad, "The store is stopped", p.Cause, p.Remedy))
		} else {
			list = append(list, other(Warn, "Not in sync with the store", p.Cause, p.Remedy))
		}
	}
	return list
}
