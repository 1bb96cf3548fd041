package transfer

import (
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"resonate/merkle"
	"resonate/syncproto"
)

// Downloads from metered sources share an allowance, which refills in an hour. One download may take a third of what is
// left. So a film waits, and so do most photos of an import. Media have an allowance of their own, because a photo is
// no larger than a document, and an import must not delay those.
const (
	meteredAllowance = 30e6 // bytes
	meteredShare     = 3
	meteredFree      = 64 << 10 // a download of up to this size never waits
	sampledBlocks    = 4        // they show what the differences within blocks cost
)

// ErrMetered means that a download is too large for a metered source.
var ErrMetered = errors.New("the connection is metered")

func newAllowance() *rate.Limiter {
	return rate.NewLimiter(rate.Limit(meteredAllowance/time.Hour.Seconds()), meteredAllowance)
}

var mediaExtensions = strings.Fields(`.jpg .jpeg .heic .heif .avif .webp .png .gif .tif .tiff .dng .arw .cr2 .cr3 .nef
	.orf .raf .rw2 .mp4 .m4v .mov .mkv .avi .mts .webm .mp3 .m4a .flac .ogg .opus .wav`)

func (r *Receiver) allowanceOf(j *Job) *rate.Limiter {
	if slices.Contains(mediaExtensions, strings.ToLower(path.Ext(j.Path))) {
		return r.mediaAllowance
	}
	return r.allowance
}

// isRationed reports whether a job has to be admitted before it uses a stream.
func (j *Job) isRationed(s blockStream) bool {
	return j.Entry.Size > meteredFree && !j.Awaited && !j.urgent.Load() && !j.admitted.Load() && s.metered()
}

// largestAdmitted returns how many bytes a download may now take from the allowance.
func (r *Receiver) largestAdmitted(j *Job) int64 {
	return int64(r.allowanceOf(j).Tokens()) / meteredShare
}

// admit takes the bytes of a job from the allowance, or fails with ErrMetered.
func (r *Receiver) admit(j *Job, bytes int64) error {
	if bytes > meteredFree && (bytes > r.largestAdmitted(j) || !r.allowanceOf(j).AllowN(time.Now(), int(bytes))) {
		return ErrMetered
	}
	j.admitted.Store(true)
	return nil
}

// admitBlocks is admit for the blocks that a long job lacks. A database may have a few changed bytes in each of many
// blocks. So if the blocks are too large, the differences of some are fetched as a sample, and the rest is estimated.
func (r *Receiver) admitBlocks(s blockStream, j *Job, missing []int) error {
	bytes, most, old := j.toWrite(missing), r.largestAdmitted(j), &j.long.own.old
	if bytes <= most || !s.differences || len(old.spans) == 0 || most < sampledBlocks*merkle.MaxBlock {
		return r.admit(j, bytes)
	}
	var sample []int
	var wants []syncproto.Want
	for i := range sampledBlocks {
		n := missing[(2*i+1)*len(missing)/(2*sampledBlocks)]
		sample, wants = append(sample, n), append(wants, j.wantOf(n))
	}
	cost := 0
	err := s.fetch(wants, func(i int) []byte { return old.read(sample[i]) }, func(i int, _ []byte, sent int, err error) error {
		if cost += sent; err != nil {
			cost += int(wants[i].Block.Size)
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.allowanceOf(j).ReserveN(time.Now(), cost)
	return r.admit(j, int64(float64(bytes)/float64(j.toWrite(sample))*float64(cost)))
}

// admitPiece admits a running job, whose source may have become metered. The caller has claimed the blocks of piece.
// The size of a prefetch is not known yet, so that waits for its announcement.
func (r *Receiver) admitPiece(s blockStream, j *Job, piece []int) error {
	switch l := j.long; {
	case !j.isRationed(s):
		return nil
	case l.seen != nil:
		return ErrMetered
	default:
		l.mu.Lock()
		missing := slices.Concat(piece, l.todo)
		l.mu.Unlock()
		return r.admitBlocks(s, j, missing)
	}
}
