package web

import (
	"encoding/base64"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

func TestTokensShareClientsOnlyWithEqualPermissions(t *testing.T) {
	owner := func(claims string) string {
		encode := base64.RawURLEncoding.EncodeToString
		_, user := new(passThrough).ownerOf(encode([]byte(`{"alg":"none"}`)) + "." + encode([]byte(`{"sub":"a",`+claims+`}`)) + ".")
		return user
	}
	first := owner(`"exp":1,"scope":"read write","groups":["staff","admins"]`)
	for claims, want := range map[string]bool{
		`"exp":2,"scope":"write read","groups":["admins","staff"]`: true,
		`"exp":1,"scope":"read","groups":["staff","admins"]`:       false,
		`"exp":1,"scope":"read write","groups":["staff"]`:          false,
	} {
		if got := owner(claims) == first; got != want {
			t.Errorf("%s: shares the clients: %t", claims, got)
		}
	}
}

// A proxy in mode single offers no mechanism, like a listener without SASL.
func TestNoMechanismNamesTheProxy(t *testing.T) {
	settings := map[string]string{"bootstrap.servers": brokertest.Start(t).Addr()}
	p, err := PassThrough(func(name string) (string, bool) { return settings[name], settings[name] != "" }, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = p.Authenticate(t.Context(), Credentials{User: "a", Password: "b"})
	if err == nil || IsRejection(err) || !strings.Contains(err.Error(), "mode single") {
		t.Errorf("got %v", err)
	}
}
