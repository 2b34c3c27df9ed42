package registry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/schema/state"
	"weir/security/acl"
)

const (
	keksPath = "/dek-registry/v1/keks"
	cardsKEK = `{"name":"cards","kmsType":"local-kms","kmsKeyId":"k"}`
)

// keyUser adds the permissions for some topic to those of a user.
type keyUser struct{ grants }

func (u keyUser) May(op acl.Operation, kind acl.Resource, name string) bool {
	if kind == acl.SomeTopic {
		kind, name = acl.Topic, "a"
	}
	return u.grants.May(op, kind, name)
}

func startWithKeys(t *testing.T, keys *memory) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(New(Config{
		Store: &memory{state: state.New(nil)},
		Keys:  func(context.Context) (Store, error) { return keys, nil },
		LogIn: func(r *http.Request) (User, error) { return keyUser{userNames[r.Header.Get("Authorization")]}, nil },
		Log:   slog.New(slog.DiscardHandler),
	}))
	t.Cleanup(s.Close)
	return s
}

// checkKeyRequests sends lines of the form "USER METHOD PATH [BODY] -> STATUS [PART OF THE RESPONSE]".
func checkKeyRequests(t *testing.T, s *httptest.Server, lines ...string) {
	t.Helper()
	for _, line := range lines {
		request, want, _ := strings.Cut(line, " -> ")
		words := append(strings.SplitN(strings.Replace(request, "~", keksPath, 1), " ", 4), "")
		status, response := sendAs(t, s, words[0], [3]string(words[1:4]))
		if code, part, _ := strings.Cut(want, " "); code != fmt.Sprint(status) || !strings.Contains(response, part) {
			t.Errorf("%s: got %d %s", line, status, response)
		}
	}
}

func TestKeys(t *testing.T) {
	const material = `{"encryptedKeyMaterial":"b25l"}`
	checkKeyRequests(t, startWithKeys(t, &memory{state: state.New(nil)}),
		`writer GET ~/cards -> 404 40470`,
		`writer POST ~/cards/deks/a `+material+` -> 404 40470`,
		`reader POST ~ `+cardsKEK+` -> 403 WRITE on all subjects`,
		`writer POST ~ {"name":"a b","kmsType":"t","kmsKeyId":"k"} -> 422 42271`,
		`writer POST ~ {"name":"s","kmsType":"t","kmsKeyId":"k","shared":true} -> 422 no access to a KMS`,
		`writer POST ~ {"name":"s","kmsType":"t","kmsKeyId":"k","doc":"`+strings.Repeat("x", maxKeyBytes)+`"} -> 422 more than`,
		`writer POST ~ `+cardsKEK+` -> 200 "kmsKeyId":"k","shared":false`,
		`writer POST ~ `+cardsKEK+` -> 409 40971`,
		`admin POST ~ {"name":"cloud","kmsType":"AWS","kmsKeyId":"k"} -> 200 "aws-kms"`,
		`nobody GET ~/cards -> 403`,
		`reader GET ~ -> 200 ["cards","cloud"]`,
		`owner PUT ~/cards {"doc":"d"} -> 403 ALTER_CONFIGS on the cluster`,
		`admin PUT ~/cards {"doc":"d","kmsProps":{"a":"b"}} -> 200 "kmsProps":{"a":"b"},"doc":"d"`,
		`admin PUT ~/cards {"kmsProps":null} -> 200 "kmsKeyId":"k","doc":"d"`,
		`admin PUT ~/cards {"shared":true} -> 422 no access to a KMS`,
		`admin PUT ~/cards {"kmsKeyId":"other"} -> 422 cannot change`,

		`reader POST ~/cards/deks/a `+material+` -> 403 WRITE on subject a`,
		`writer POST ~/cards/deks {"subject":"secret","encryptedKeyMaterial":"b25l"} -> 403 WRITE on subject secret`,
		`writer POST ~/cards/deks/a {} -> 422 encryptedKeyMaterial`,
		`writer POST ~/cards/deks/a {"algorithm":"DES","encryptedKeyMaterial":"b25l"} -> 422 use one of`,
		`writer POST ~/cards/deks/a `+material+` -> 200 "subject":"a","algorithm":"AES256_GCM","version":1`,
		`writer POST ~/cards/deks/a {"encryptedKeyMaterial":"dHdv"} -> 409 40971`,
		`owner POST ~/cards/deks/a?rewrap=true {"encryptedKeyMaterial":"dHdv"} -> 422 never overwritten`,
		`writer POST ~/cards/deks {"subject":"a","version":2,"encryptedKeyMaterial":"dHdv"} -> 200`,
		`writer POST /contexts/.c~/cards/deks/a {"encryptedKeyMaterial":"Yw=="} -> 200 ":.c:a"`,
		`writer POST ~/cards/deks/new `+material+` -> 200`,
		`writer GET ~/cards/deks/a -> 200 b25l`,
		`reader GET ~/cards/deks/a/versions/-1 -> 200 dHdv`,
		`reader GET ~/cards/deks/:.c:a/versions/1 -> 200 Yw==`,
		`reader GET ~/cards/deks/a/versions/1?algorithm=AES256_SIV -> 404 40470`,
		`reader GET ~/cards/deks/a/versions -> 200 [1,2]`,
		`reader GET ~/cards/deks/new -> 403`,
		`reader GET ~/cards/deks -> 200 [":.c:a","a"]`,
		`reader GET ~?subjectPrefix=a -> 200 ["cards"]`,

		`writer DELETE ~/cards/deks/a -> 403 DELETE on subject a`,
		`owner DELETE ~/cards/deks/a/versions/2 -> 204`,
		`owner DELETE ~/cards/deks/a?permanent=true -> 404 40471`,
		`reader GET ~/cards/deks/a/versions/latest -> 200 b25l`,
		`reader GET ~/cards/deks/a/versions/2?deleted=True -> 200 dHdv`,
		`owner POST ~/cards/deks/a {"version":2,"encryptedKeyMaterial":"b25l"} -> 409 undelete it`,
		`writer POST ~/cards/deks/a {"version":2,"encryptedKeyMaterial":"dHdv"} -> 409 undelete it`,
		`owner POST ~/cards/deks/a/undelete -> 204`,
		`reader GET ~/cards/deks/a/versions/2 -> 200 dHdv`,
		`owner DELETE ~/cloud -> 403`,
		`admin DELETE ~/cards -> 422 42272`,
		`owner DELETE ~/cards/deks/a -> 204`,
		`owner DELETE ~/cards/deks/a?permanent=true -> 204`,
		`owner GET ~/cards/deks/a/versions?deleted=true -> 200 []`,
		`admin DELETE ~/cloud -> 204`,
		`writer POST ~ {"name":"cloud","kmsType":"aws-kms","kmsKeyId":"k"} -> 409 undelete it`,
		`admin POST ~ {"name":"cloud","kmsType":"aws-kms","kmsKeyId":"k"} -> 200 "deleted":false`,
	)
}

func TestStoredKeys(t *testing.T) {
	const (
		kek = `{"name":"cards","type":"KEK","tenant":"default"}`
		dek = `{"tenant":"default","kekName":"cards","subject":"a","algorithm":"AES256_GCM","version":%d,"type":"DEK"}`
	)
	keys := &memory{state: state.New(nil)}
	apply := func(key, value string) error {
		return keys.state.Apply(state.Record{Key: []byte(key), Value: []byte(value), TimeMs: 7})
	}
	if err := apply(kek, `{"type":"KEK","kmsType":"t","kmsKeyId":"k","shared":false,"deleted":false}`); err != nil {
		t.Fatal(err)
	}
	if got := keys.state.Keys()[state.KeyID{Name: "cards"}].Record().Key; string(got) != kek {
		t.Errorf("a change has the key %s, so compaction would keep the old record", got)
	}
	for version := 1; version <= maxKeys; version++ {
		if err := apply(fmt.Sprintf(dek, version), "damaged"); err == nil {
			t.Fatal("an unreadable key was not reported")
		}
	}
	checkKeyRequests(t, startWithKeys(t, keys),
		`reader GET ~/cards -> 200 "ts":7`,
		`writer POST ~/cards/deks/a {"encryptedKeyMaterial":"b25l"} -> 409 40971`,
		`writer POST ~/cards/deks/new {"encryptedKeyMaterial":"b25l"} -> 409 40972`,
		`writer POST ~ {"name":"other","kmsType":"t","kmsKeyId":"k"} -> 200`,
	)
}

func TestLeaderWithoutKeys(t *testing.T) {
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writeError(w, httpError(http.StatusNotFound))
	}))
	defer earlier.Close()
	checkKeyRequests(t, startWithKeys(t, &memory{state: state.New(nil), leader: earlier.URL}),
		`writer POST ~ `+cardsKEK+` -> 500 does not store encryption keys`)
	current := startWithKeys(t, &memory{state: state.New(nil)})
	checkKeyRequests(t, startWithKeys(t, &memory{state: state.New(nil), leader: current.URL}),
		`writer POST ~/cards/deks/a {"encryptedKeyMaterial":"b25l"} -> 404 40470`)
}

func TestKeysOfAliasesAndOutdatedStores(t *testing.T) {
	const material = `{"encryptedKeyMaterial":"b25l"}`
	keys := &memory{state: state.New(nil)}
	var failure error
	s := httptest.NewServer(New(Config{Store: &memory{state: state.New(nil)}, Log: slog.New(slog.DiscardHandler),
		Keys: func(context.Context) (Store, error) { return keys, failure }}))
	defer s.Close()
	checkKeyRequests(t, s,
		`- POST ~ `+cardsKEK+` -> 200`,
		`- POST ~/cards/deks/old `+material+` -> 200`,
		`- PUT /config/old {"alias":"new"} -> 200`,
		`- PUT /config/other {"alias":"new"} -> 200`,
		`- GET ~/cards/deks/old -> 200 "subject":"old"`,
		`- POST ~/cards/deks/other `+material+` -> 200 "subject":"new"`,
	)
	failure = errors.New("the disk is full")
	checkKeyRequests(t, s,
		`- GET ~/cards/deks/old -> 200 b25l`,
		`- GET ~/cards/deks/unknown -> 503 the disk is full`,
		`- GET ~/cards/deks -> 503`,
		`- POST ~/cards/deks/unknown `+material+` -> 503`,
	)
}
