package protobuf

import (
	"strings"
	"testing"
)

func TestEditionIsStoredAsProto2(t *testing.T) {
	got := parse(t, `edition = "2023"; package a; message M { reserved old, older; reserved 9, 10 to max;
		int32 a = 1; repeated M b = 2; map<string, M> c = 3; oneof o { string d = 4; } extensions 5; }
		extend M { int32 e = 5; } enum E { reserved GONE; A = 0; }`)
	want := parse(t, `package a; message M { reserved "old", "older"; reserved 9, 10 to max;
		optional int32 a = 1; repeated M b = 2; map<string, M> c = 3; oneof o { string d = 4; } extensions 5; }
		extend M { optional int32 e = 5; } enum E { reserved "GONE"; A = 0; }`)
	if got.Text() != want.Text() {
		t.Errorf("got\n%s\nwant\n%s", got.Text(), want.Text())
	}
	for text, want := range map[string]string{
		`edition = "2022";`:                    "unexpected edition: 2022",
		`syntax = "proto3"; edition = "2023";`: "must be the first",
		`edition = "2023"; syntax = "proto3";`: "must be the first",
		`message M { reserved old; }`:          "expected an integer",

		`edition = "2023"; option features = {message_encoding: DELIMITED};`:               "DELIMITED is not supported",
		`edition = "2023"; message M { M m = 1 [features.message_encoding = DELIMITED]; }`: "DELIMITED is not supported",
	} {
		if _, err := (Format{}).Parse(text, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestWeakImportIsOrdinary(t *testing.T) {
	if got, want := parse(t, `import weak "a"; import "weak";`).Text(), "\nimport \"a\";\nimport \"weak\";\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFormatNameIgnoresCase(t *testing.T) {
	if got := mustRender(t, `message M {}`, "SERIALIZED"); decodeDescriptor(got) == nil {
		t.Errorf("got %q, want a descriptor", got)
	}
}
