package web

import (
	"encoding/base64"
	"testing"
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
