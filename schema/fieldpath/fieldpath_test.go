package fieldpath

import (
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	a, b := Step{Field, "a"}, Step{Field, "b"}
	for texts, want := range map[string][]Step{
		`a.b $.a.b /a/b $['a']["b"] a[b] $.a.['b']`: {a, b},
		`a[*].b $.a[].b /a/*/b`:                     {a, {Kind: AnyMember}, b},
		`a[0].b /a/0/b`:                             {a, {Index, "0"}, b},
		`$..a $..['a'] /**/a`:                       {{Kind: AnyPath}, a},
		`$[*].a [*].a`:                              {{Kind: AnyMember}, a},
		`a\.b $['a.b'] /a.b`:                        {{Field, "a.b"}},
		`/~1~01 \/~1`:                               {{Field, "/~1"}},
		`\* $['*']`:                                 {{Field, "*"}},
		`$ref $.$ref`:                               {{Field, "$ref"}},
		`$ $. $.. / /a/ a..b a.** a[ a[0:2] a[0]b a[?(@.b)]`: nil,
	} {
		for text := range strings.FieldsSeq(texts) {
			got, err := parseSteps(text)
			if (err != nil) != (want == nil) || err == nil && !slices.Equal(got, want) {
				t.Errorf("%s: %v, %v, want %v", text, got, err, want)
			}
		}
	}
}
