package findings

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestHTTPRejections(t *testing.T) {
	for script, want := range map[string]int{
		"POST /subjects/a/versions 409; POST /subjects/a/versions 200":                             1,
		"POST /subjects/a 404; GET /subjects/a/versions/latest 404; POST /subjects/a/versions 200": 0,
		"POST /subjects/a 404; POST /subjects/b/versions 200":                                      1,
		"POST /subjects/a 404; POST /compatibility/subjects/a/versions 200":                        1,
		"POST /subjects/a 404; POST /subjects/a 200":                                               1,
		"GET /schemas/ids/7 404; GET /schemas/ids/7 404":                                           1,
		"GET /subjects 401; GET /subjects 200":                                                     0,
		"GET /associations/resources/-/a 404; GET /contexts/.c/config/a 404":                       0,
		"GET /v3/clusters/c/topics/a 404; POST /v3/clusters/c/topics 201":                          0,
		"POST /topics/a/partitions/7 404; POST /topics/a 200":                                      1,
	} {
		var h HTTPRejections
		for step := range strings.SplitSeq(script, ";") {
			words := strings.Fields(step)
			status, err := strconv.Atoi(words[2])
			if err != nil {
				t.Fatal(err)
			}
			h.Note(time.Time{}, HTTPRequest{"service", words[0], words[1]}, status, "")
		}
		if got, _ := h.Facts(time.Time{}); len(got) != want {
			t.Errorf("%s: got %v, want %d facts", script, got, want)
		}
	}
}

func TestHTTPRejectionsAreBounded(t *testing.T) {
	var h HTTPRejections
	for i := range maxHTTPRejections + 1 {
		h.Note(time.Time{}, HTTPRequest{"service", "GET", "/" + strconv.Itoa(i)}, statusConflict, "")
	}
	if all, overflowed := h.Facts(time.Time{}); len(all) != maxHTTPRejections || !overflowed || !strings.Contains(all[0].Evidence, `"GET /1"`) {
		t.Errorf("got %d facts, the first of which is %v; overflowed: %v", len(all), all[0], overflowed)
	}
}
