package weburl

import "testing"

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		"http://registry:8081":                  "http://registry:8081",
		"https://idp/accounts/a@b":              "https://idp/accounts/a@b",
		"file:///C:/keys@2":                     "file:///C:/keys@2",
		"http://ada:pw@registry":                "http://ada:[hidden]@registry",
		"ada:pw@registry:8081":                  "ada:[hidden]@registry:8081",
		"https://token@registry:8081":           "https://[hidden]@registry:8081",
		"http://ada:p/w, @#?%@registry":         "http://ada:[hidden]@registry",
		"http://a:1,http://u:p@b,https://u:q@c": "http://a:1,http://u:[hidden]@b,https://u:[hidden]@c",
	} {
		if got := Redact(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
