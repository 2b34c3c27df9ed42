package storage_test

import (
	"encoding/xml"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// bucketServer is an S3 server with one bucket in memory. It checks no signatures, and returns each
// list in one response.
type bucketServer struct {
	*httptest.Server
	mu      sync.Mutex
	objects map[string]string
	frozen  bool // every request fails
}

const bucketPath = "/kafka/"

func startBucket(t testing.TB, objects map[string]string) *bucketServer {
	b := &bucketServer{objects: objects}
	b.Server = httptest.NewServer(b)
	t.Cleanup(b.Close)
	return b
}

// freeze ends all changes of the bucket, and returns its objects.
func (b *bucketServer) freeze() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.frozen = true
	return b.objects
}

// hasObjects reports whether anything was uploaded.
func (b *bucketServer) hasObjects() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.objects) > 0
}

// settings returns the settings of a broker that uses the bucket.
func (b *bucketServer) settings() []string {
	return []string{
		"remote.log.storage.system.enable=true",
		"remote.log.manager.task.interval.ms=10",
		"log.retention.check.interval.ms=10",
		"rsm.config.storage.s3.bucket.name=kafka",
		"rsm.config.storage.s3.region=us-east-1",
		"rsm.config.storage.s3.endpoint.url=" + b.URL,
		"rsm.config.storage.s3.path.style.access.enabled=true",
		"rsm.config.storage.aws.access.key.id=tester",
		"rsm.config.storage.aws.secret.access.key=tester-secret",
	}
}

// ServeHTTP implements http.Handler.
func (b *bucketServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client has gone, and the object is not complete
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	key, inBucket := strings.CutPrefix(r.URL.Path, bucketPath)
	object, found := b.objects[key]
	switch {
	case b.frozen:
		refuse(w, http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodPut:
		b.objects[key] = string(body)
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPost && r.URL.Query().Has("delete"):
		b.deleteListed(w, body)
	case r.Method == http.MethodGet && (!inBucket || key == ""):
		q := r.URL.Query()
		b.list(w, q.Get("prefix"), q.Get("start-after"), q.Get("delimiter") != "")
	case r.Method == http.MethodGet && found:
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(object))
	case r.Method == http.MethodGet:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	default:
		refuse(w, http.StatusNotImplemented, "NotImplemented")
	}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	io.WriteString(w, "<Error><Code>"+code+"</Code></Error>")
}

func (b *bucketServer) deleteListed(w http.ResponseWriter, body []byte) {
	var q struct {
		Object []struct{ Key string }
	}
	if err := xml.Unmarshal(body, &q); err != nil {
		refuse(w, http.StatusBadRequest, "MalformedXML")
		return
	}
	for _, o := range q.Object {
		delete(b.objects, o.Key)
	}
	io.WriteString(w, "<DeleteResult></DeleteResult>")
}

func (b *bucketServer) list(w http.ResponseWriter, prefix, after string, folders bool) {
	type entry struct {
		Key  string
		Size int
	}
	type folder struct{ Prefix string }
	var page struct {
		XMLName        xml.Name `xml:"ListBucketResult"`
		Contents       []entry
		CommonPrefixes []folder
	}
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		rest, ok := strings.CutPrefix(key, prefix)
		if !ok || key <= after {
			continue
		}
		name, _, below := strings.Cut(rest, "/")
		f := folder{prefix + name + "/"}
		switch {
		case !folders || !below:
			page.Contents = append(page.Contents, entry{key, len(b.objects[key])})
		case !slices.Contains(page.CommonPrefixes, f):
			page.CommonPrefixes = append(page.CommonPrefixes, f)
		}
	}
	xml.NewEncoder(w).Encode(page)
}
