package commands

import (
	"context"
	"fmt"
	"testing"

	"weir/broker/brokertest"
)

// Input with a byte-order mark is text, and so is JSON. Other lines and --value-file are bytes.
func TestProduceEncodings(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	asJSON := sh
	asJSON.JSON = true
	for i, c := range []struct {
		sh                shell
		valueFile         string
		input, says, want string
	}{
		{sh, "", "\xff\xfe\x0a\x4e\r\x00\n\x00b\x00", "the input is UTF-16", "上\nb\n"},
		{sh, "", "\xfe\xff\x4e\x0a", "the input is UTF-16", "上\n"},
		{sh, "", "\ufeffa\n\ufeffb", "", "a\n\ufeffb\n"},
		{sh, "", "a\x00\xfc", "", "a\x00\xfc\n"},
		{sh, "", "\ufeffa\nZ\xfcrich\nb", "line 2: the text is not UTF-8", "a\n"},
		{sh, "", "\xff\xfea\x00\n\x00b", "use --value-file", "a\n"},
		{sh, "-", "\xff\xfea\x00\n\x00b", "", "\xff\xfea\x00\n\x00b\n"},
		{asJSON, "", "{\"value\":1}\n\xfc", "line 2: the text is not UTF-8", "1\n"},
		{asJSON, "", "[{\"value\":1},\n{\"value\":\"\xfc\"}]", "line 2, element 2: the text is not UTF-8", "1\n"},
		{asJSON, "", "{\x00}\x00", "UTF-16 without a byte-order mark", ""},
	} {
		topic := fmt.Sprint("t", i)
		sh.create(topic, 1)
		sh.contains(c.sh.produce(c.input, Writing{Topic: topic, ValueFile: c.valueFile}), c.says)
		if c.want == "" {
			continue
		}
		got := sh.run("", func(ctx context.Context, o Options, s Streams) error {
			return Consume(ctx, o, s, Reading{Topic: topic})
		})
		if got != c.want {
			t.Errorf("%q became %q, want %q", c.input, got, c.want)
		}
	}
}

func TestPasswordWithMark(t *testing.T) {
	for input, want := range map[string]string{"\ufeffhush\r\n": "hush", "\xff\xfeh\x00\n\x00": "h", "h\xfc": "h\xfc", "\ufeffh\xfc": ""} {
		if got, err := onlyLine([]byte(input), "f"); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v, want %q", input, got, err, want)
		}
	}
}
