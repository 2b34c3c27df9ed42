//go:build !weir_lean

package s3

import (
	"encoding/xml"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"weir/broker/internal/remote/tier"
)

// keyStore is an S3 server that has only the keys of objects.
type keyStore struct {
	dropsSlash bool // from the keys of objects, as MinIO does
	omitsSlash bool // from the keys in a list, as SeaweedFS does
	keys       map[string]bool
}

func (s *keyStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	key := strings.TrimPrefix(r.URL.Path, "/kafka/")
	if s.dropsSlash {
		key = strings.TrimPrefix(key, "/")
	}
	switch {
	case r.Method == http.MethodPut:
		s.keys[key] = true
	case r.URL.Query().Get("list-type") == "":
		if !s.keys[key] {
			w.WriteHeader(http.StatusNotFound)
		}
	default:
		var page struct {
			XMLName  xml.Name `xml:"ListBucketResult"`
			Contents []struct{ Key string }
		}
		q := r.URL.Query()
		for _, key := range slices.Sorted(maps.Keys(s.keys)) {
			if strings.HasPrefix(key, q.Get("prefix")) && key > q.Get("start-after") {
				if s.omitsSlash {
					key = strings.TrimPrefix(key, "/")
				}
				page.Contents = append(page.Contents, struct{ Key string }{key})
			}
		}
		xml.NewEncoder(w).Encode(page)
	}
}

// A prefix can begin with a slash, whether the store keeps it or not. WEIR_S3 is the address of a
// real store with the bucket kafka, the user tester and the password tester-secret.
func TestSlashAtTheStart(t *testing.T) {
	urls := map[string]string{"real": os.Getenv("WEIR_S3")}
	for name, store := range map[string]*keyStore{
		"kept":    {keys: map[string]bool{"kafka/weir/other": true}},
		"listed":  {keys: map[string]bool{}, omitsSlash: true},
		"dropped": {keys: map[string]bool{}, dropsSlash: true},
	} {
		server := httptest.NewServer(store)
		defer server.Close()
		urls[name] = server.URL
	}
	for name, url := range urls {
		if url == "" {
			continue
		}
		b, err := open(t, url, "aws.secret.access.key", "tester-secret")
		if err != nil {
			t.Fatal(err)
		}
		list := func(q tier.Query) (keys []string) {
			t.Helper()
			page, err := b.List(t.Context(), q)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			for _, o := range page.Objects {
				keys = append(keys, o.Key)
			}
			return append(keys, page.Folders...)
		}
		if got := list(tier.Query{Prefix: "/kafka/weir/"}); len(got) > 0 {
			t.Errorf("%s: an empty store has %v", name, got)
		}
		all := []string{"/kafka/weir/a/1", "/kafka/weir/a/2", "/kafka/weir/b/3"}
		for _, key := range all {
			if err := b.PutObject(t.Context(), key, tier.Upload{Body: strings.NewReader("")}); err != nil {
				t.Fatal(err)
			}
		}
		if got := list(tier.Query{Prefix: "/kafka/weir/"}); !slices.Equal(got, all) {
			t.Errorf("%s: %v", name, got)
		}
		if got := list(tier.Query{Prefix: "/kafka/weir/", After: all[0]}); !slices.Equal(got, all[1:]) {
			t.Errorf("%s, after the first key: %v", name, got)
		}
		if name != "real" {
			continue
		}
		if got := list(tier.Query{Prefix: "/kafka/weir/", Folders: true}); !slices.Equal(got, []string{"/kafka/weir/a/", "/kafka/weir/b/"}) {
			t.Errorf("the folders are %v", got)
		}
		if err := b.Delete(t.Context(), all); err != nil {
			t.Error(err)
		}
		if got := list(tier.Query{Prefix: "/kafka/weir/"}); len(got) > 0 {
			t.Errorf("after the deletion, there are %v", got)
		}
	}
}
