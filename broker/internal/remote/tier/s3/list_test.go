//go:build !weir_lean

package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"weir/broker/internal/remote/tier"
)

func TestEmptyPages(t *testing.T) {
	empty := func(token string) string {
		return "<IsTruncated>true</IsTruncated><NextContinuationToken>" + token + "</NextContinuationToken>"
	}
	for name, x := range map[string]struct {
		third   string
		entries int
		fails   bool
	}{
		"an object":        {third: "<Contents><Key>weir/a</Key><Size>1</Size></Contents>", entries: 1},
		"a prefix":         {third: "<CommonPrefixes><Prefix>weir/a/</Prefix></CommonPrefixes>", entries: 1},
		"the end":          {},
		"no token":         {third: empty(""), fails: true},
		"a repeated token": {third: empty("third"), fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			pages := map[string]string{"": empty("second"), "second": empty("third"), "third": x.third}
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", pages[r.URL.Query().Get("continuation-token")])
			}))
			defer server.Close()
			b, err := open(t, server.URL)
			if err != nil {
				t.Fatal(err)
			}
			page, err := b.List(t.Context(), tier.Query{Prefix: "weir/", Folders: true})
			if (err != nil) != x.fails || len(page.Objects)+len(page.Folders) != x.entries || err == nil && page.More {
				t.Errorf("got %+v, %v", page, err)
			}
		})
	}
}
