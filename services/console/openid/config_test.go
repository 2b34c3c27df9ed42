package openid

import "testing"

func TestEmptyConfigsAreUnset(t *testing.T) {
	required := map[string]string{prefix + "issuer.url": "https://localhost", prefix + "client.id": "weir"}
	if _, err := New(func(name string) (string, bool) { return required[name], true }); err != nil {
		t.Error(err)
	}
}
