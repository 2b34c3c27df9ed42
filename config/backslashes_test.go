package config

import (
	"strings"
	"testing"
)

func TestCheckBackslashes(t *testing.T) {
	for line, want := range map[string]string{
		`log.dirs=C:\kafka\data`:                                       "write log.dirs=C:/kafka/data",
		`log.dirs = C:\kafka\new,D:\kafka`:                             "write log.dirs=C:/kafka/new,D:/kafka",
		`log.dirs=C:\\kafka\data`:                                      "write log.dirs=C:/kafka/data",
		`log.dirs=\\server\share`:                                      "write log.dirs=//server/share",
		`log.dirs=data\kafka`:                                          "write log.dirs=data/kafka",
		`log.dirs=D:\`:                                                 "write log.dirs=D:/",
		`ssl.keystore.location: C:\users\a b\key.p12`:                  "write ssl.keystore.location=C:/users/a b/key.p12",
		`fixtures=C:\users\a`:                                          "write fixtures=C:/users/a",
		`a.jaas.config=X required password="hush" keyTab="C:\keys\a";`: `write C:/keys/a`,
		`a.url=file:///C:\keys\a`:                                      `write C:/keys/a`,

		`log.dirs=C:/kafka/data`:                            "",
		`log.dirs=C:\\kafka\\data`:                          "",
		`log.dirs=C:/kafka,\` + "\r\n  D:/kafka":            "",
		`log.dirs=\\\\server\\share`:                        "",
		`#log.dirs=C:\kafka\data`:                           "",
		`ssl.keystore.password=a\:b`:                        "",
		`listener.security.protocol.map=A:PLAINTEXT,B:SSL`:  "",
		`sasl.jaas.config=X required \` + "\n" + `  a="b";`: "",
		"log.dirs": "",
	} {
		err := checkBackslashes("# a comment\r\n\r\n" + line + "\r\n")
		switch {
		case err == nil && want != "":
			t.Errorf("%s: no error", line)
		case err != nil && want == "":
			t.Errorf("%s: %v", line, err)
		case err != nil && (!strings.HasSuffix(err.Error(), want) || !strings.HasPrefix(err.Error(), "line 3: ") || strings.Contains(err.Error(), "hush")):
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}
