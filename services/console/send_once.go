package console

import (
	"context"
	"crypto/rand"
	"hash/maphash"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"weir/internal/text/lazyregexp"
)

// onceField has a random value that distinguishes one page's forms from all others.
const onceField = "once"

// postFormTag finds no text of users, because templates escape it.
var postFormTag = lazyregexp.New(`<form [^>]*method="post"[^>]*>`)

// addOnceFields adds onceField to each form of a page that changes something, so no template can forget it.
func addOnceFields(page []byte) []byte {
	field := []byte(`<input type="hidden" name="` + onceField + `" value="` + rand.Text() + `">`)
	for _, tag := range slices.Backward(postFormTag().FindAllIndex(page, -1)) {
		page = slices.Insert(page, tag[1], field...)
	}
	return page
}

// sentForms keeps a double click or a reload from repeating a change, also without JavaScript.
//
//  1. Requests are the same if their caller, address and fields are, including onceField. So a form that was
//     edited or loaded again is a new one, and so is each request of a script. static/forms.js renews the field
//     of a page that the browser restores. Without JavaScript, the remark says that nothing was done.
//  2. Only the first of them is carried out. The others wait for it, and get its result with a remark.
//  3. The first continues if its connection closes, which is what a browser does on the second click.
//  4. The oldest results are forgotten when all need more than sentFormsBytes, and all with the process. A form
//     is then carried out again, and reported as usual.
type sentForms struct {
	mu      sync.Mutex
	results map[submission]*formResult
	ended   []submission // the oldest first
	bytes   int
}

const sentFormsBytes = 256 << 10 // about a thousand results

type submission struct {
	caller string
	digest uint64
}

type formResult struct {
	done chan struct{}
	next string
	err  error
}

func (f *formResult) cost() int {
	const overhead = 250
	if f.err != nil {
		return overhead + len(f.next) + len(f.err.Error())
	}
	return overhead + len(f.next)
}

var submissionSeed = maphash.MakeSeed()

func submissionOf(caller string, r *http.Request) submission {
	var h maphash.Hash
	h.SetSeed(submissionSeed)
	maphash.WriteComparable(&h, r.URL.RequestURI())
	for _, name := range slices.Sorted(maps.Keys(r.PostForm)) {
		for _, value := range r.PostForm[name] {
			maphash.WriteComparable(&h, [2]string{name, value})
		}
	}
	return submission{caller, h.Sum64()}
}

// once returns what do returns for the request, or has returned for the same one.
func (s *sentForms) once(caller string, r *http.Request, do func(*http.Request) (string, error)) (string, error) {
	if !r.PostForm.Has(onceField) {
		return do(r)
	}
	key := submissionOf(caller, r)
	result, isFirst := s.begin(key)
	if isFirst {
		defer s.end(key, result)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), patience)
		defer cancel()
		result.next, result.err = do(r.WithContext(ctx))
		return result.next, result.err
	}
	<-result.done // the first has a timeout
	if result.err != nil {
		return "", &failure{failed(result.err).Status,
			problemOf(result.err) + " The form was sent twice, and was not tried again."}
	}
	next, err := url.Parse(result.next)
	if result.next == "" || err != nil {
		return "", err
	}
	query := next.Query()
	query.Add("done", sentTwice)
	next.RawQuery = query.Encode()
	return next.String(), nil
}

func (s *sentForms) begin(key submission) (result *formResult, isFirst bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if result := s.results[key]; result != nil {
		return result, false
	}
	if s.results == nil {
		s.results = map[submission]*formResult{}
	}
	s.results[key] = &formResult{done: make(chan struct{})}
	return s.results[key], true
}

func (s *sentForms) end(key submission, result *formResult) {
	close(result.done)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended, s.bytes = append(s.ended, key), s.bytes+result.cost()
	for ; s.bytes > sentFormsBytes; s.ended = s.ended[1:] {
		s.bytes -= s.results[s.ended[0]].cost()
		delete(s.results, s.ended[0])
	}
}
