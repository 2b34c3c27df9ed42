package console

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
)

func formRequest(ctx context.Context, fields string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/create", nil)
	r.PostForm, _ = url.ParseQuery(fields)
	return r
}

// The second click closes the connection of the first, which must not cancel its change.
func TestSecondClickWaitsForTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent sentForms
		calls, proceed := 0, make(chan struct{})
		do := func(r *http.Request) (string, error) {
			calls++
			<-proceed
			return "/?done=created", r.Context().Err()
		}
		results := make(chan string)
		send := func(ctx context.Context) {
			results <- fmt.Sprint(sent.once("ada", formRequest(ctx, "once=1&name=a"), do))
		}
		first, cancel := context.WithCancel(t.Context())
		go send(first)
		synctest.Wait()
		cancel()
		go send(t.Context())
		synctest.Wait()
		close(proceed)
		got := <-results + <-results
		if calls != 1 || strings.Count(got, "done=created") != 2 || strings.Count(got, "done=twice") != 1 {
			t.Errorf("%d changes with the results %s", calls, got)
		}
	})
}

func TestWhichFormsAreTheSame(t *testing.T) {
	var sent sentForms
	isCarriedOut := func(caller, fields string) (called bool) {
		_, _ = sent.once(caller, formRequest(t.Context(), fields), func(*http.Request) (string, error) {
			called = true
			return "/", nil
		})
		return called
	}
	for i, c := range []struct {
		caller, fields string
		want           bool
	}{
		{"ada", "once=1&name=a", true}, {"ada", "name=a&once=1", false}, {"bob", "once=1&name=a", true},
		{"ada", "once=2&name=a", true}, {"ada", "once=1&name=b", true}, {"ada", "name=a", true}, {"ada", "name=a", true},
	} {
		if got := isCarriedOut(c.caller, c.fields); got != c.want {
			t.Errorf("request %d, %s of %s: carried out is %v", i, c.fields, c.caller, got)
		}
	}
	for i := range 5000 {
		isCarriedOut("ada", fmt.Sprint("once=x", i))
	}
	if len(sent.results) > 1100 || isCarriedOut("ada", "once=x4999") {
		t.Errorf("%d results are kept, or not the newest", len(sent.results))
	}
}

func TestRepeatedFormBeginsWithItsRemark(t *testing.T) {
	got := noticeFor([]string{"set", "shadowed", sentTwice})
	if want := notices[sentTwice] + " The earlier result: " + noticeFor([]string{"set", "shadowed"}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
