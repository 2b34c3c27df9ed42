package jaas

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/internal/text/textfile"
)

// The supported login modules, by their Java class names.
const (
	Plain       = "org.apache.kafka.common.security.plain.PlainLoginModule"
	SCRAM       = "org.apache.kafka.common.security.scram.ScramLoginModule"
	OAuthBearer = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	Kerberos    = "com.sun.security.auth.module.Krb5LoginModule"
	IAM         = "software.amazon.msk.auth.iam.IAMLoginModule"
)

// Module is a login module with its options, which contain secrets. The text form of a Module is
// only its name.
type Module struct {
	Name    string
	Options map[string]string
}

// String returns the name.
func (m Module) String() string { return m.Name }

// GoString returns the name.
func (m Module) GoString() string { return m.Name }

// Setting returns the module as a value of sasl.jaas.config, which contains its secrets.
func (m Module) Setting() string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	words := []string{m.Name, "required"}
	for _, name := range slices.Sorted(maps.Keys(m.Options)) {
		words = append(words, `"`+escape(name)+`"="`+escape(m.Options[name])+`"`)
	}
	return strings.Join(words, " ") + ";"
}

// userPrefix begins the options of PlainLoginModule that define users.
const userPrefix = "user_"

// Users returns the names and passwords that the options user_NAME define.
func (m Module) Users() map[string]string {
	out := map[string]string{}
	for k, v := range m.Options {
		if name, ok := strings.CutPrefix(k, userPrefix); ok {
			out[name] = v
		}
	}
	return out
}

// ParseSetting reads the value of sasl.jaas.config: one login module
// (org.apache.kafka.common.security.JaasConfig).
func ParseSetting(text string) (Module, error) {
	p := parser{tokens: tokenizer{text: text, line: 1, wordChars: "-_$"}}
	p.next()
	var modules []Module
	for p.kind != end {
		m, err := p.module()
		if err != nil {
			return Module{}, err
		}
		modules = append(modules, m)
		p.next()
	}
	if len(modules) != 1 {
		return Module{}, fmt.Errorf("there must be one login module, but there are %d",
			len(modules))
	}
	return modules[0], known(modules[0])
}

// known returns an error for a login module that is not supported.
func known(m Module) error {
	switch m.Name {
	case Plain, SCRAM, OAuthBearer, Kerberos, IAM:
		return nil
	}
	return errors.New("the JAAS login module must be the full class name of PlainLoginModule, ScramLoginModule, " +
		"OAuthBearerLoginModule, Krb5LoginModule or IAMLoginModule: Weir cannot load other Java classes")
}

// File is the content of a login configuration file: sections of login modules.
type File struct {
	sections map[string][]Module
	unusable map[string]error // what Weir does not support, by section
}

// ParseFile reads a login configuration file. Sections for other programs, such as ZooKeeper, may
// have what Weir does not support.
func ParseFile(contents []byte) (*File, error) {
	text, err := textfile.Secret(contents)
	if err != nil {
		return nil, err
	}
	p := parser{
		tokens: tokenizer{
			text:       text,
			line:       1,
			wordChars:  "-_$*",
			doubleOnly: true,
		},
		file: true,
	}
	f := &File{sections: map[string][]Module{}, unusable: map[string]error{}}
	for p.next(); p.kind != end; p.next() {
		if err := p.section(f); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// Server returns the login modules of a listener. They are in the section LISTENER.KafkaServer,
// with the listener's name in lower case. If the file has no such section, they are in KafkaServer.
// As in Java, a section without login modules counts as missing.
func (f *File) Server(listener string) ([]Module, error) {
	own := strings.ToLower(listener) + ".KafkaServer"
	for _, name := range []string{own, "KafkaServer"} {
		modules := f.sections[name]
		if len(modules) == 0 {
			continue
		}
		if err := f.unusable[name]; err != nil {
			return nil, err
		}
		for _, m := range modules {
			if err := known(m); err != nil {
				return nil, fmt.Errorf("section %s: %w", name, err)
			}
		}
		return modules, nil
	}
	return nil, fmt.Errorf("the login configuration file has no login module in a section "+
		"KafkaServer or %s", own)
}

// Client returns the login module of clients, from the section KafkaClient.
func (f *File) Client() (Module, error) {
	modules := f.sections["KafkaClient"]
	if len(modules) != 1 {
		return Module{}, fmt.Errorf("the section KafkaClient of the login configuration file "+
			"must have one login module, but has %d", len(modules))
	}
	if err := f.unusable["KafkaClient"]; err != nil {
		return Module{}, err
	}
	return modules[0], known(modules[0])
}

// Section returns the login modules of a section, which may belong to another program than Kafka.
func (f *File) Section(name string) ([]Module, error) {
	modules, found := f.sections[name]
	if !found {
		return nil, fmt.Errorf("the login configuration file has no section %s", name)
	}
	return modules, f.unusable[name]
}

// FileOption returns the path in the option -Djava.security.auth.login.config of KAFKA_OPTS, or ""
// if there is no such option.
func FileOption(kafkaOpts string) string {
	path, _ := SystemProperty(kafkaOpts, "java.security.auth.login.config")
	// "==" makes Java read only this file.
	return strings.Trim(strings.TrimPrefix(path, "="), `"'`)
}

// FileOfEnvironment returns the login configuration file that KAFKA_OPTS specifies, or "".
func FileOfEnvironment(environ []string) string {
	file := ""
	for _, v := range environ {
		if options, ok := strings.CutPrefix(v, "KAFKA_OPTS="); ok {
			file = FileOption(options)
		}
	}
	return file
}

// optionPattern matches one option of KAFKA_OPTS. Only a value in double quotes can contain spaces.
var optionPattern = lazyregexp.New(`-D[^\s=]+=+"[^"]*"|\S+`)

// SystemProperty returns the value of an option -DNAME=VALUE of KAFKA_OPTS.
func SystemProperty(kafkaOpts, name string) (value string, isSet bool) {
	for _, word := range optionPattern().FindAllString(kafkaOpts, -1) {
		if v, ok := strings.CutPrefix(strings.Trim(word, `"'`), "-D"+name+"="); ok {
			value, isSet = strings.Trim(v, `"'`), true
		}
	}
	return value, isSet
}

// parser parses sections and login modules. kind and word are the current token.
type parser struct {
	tokens tokenizer
	file   bool
	in     string // the name of the current section
	kind   kind
	word   string

	unsupported error // the first use of a system property in the section
}

func (p *parser) next() { p.kind, p.word = p.tokens.next() }

func (p *parser) fail(what string) error {
	if p.in != "" {
		return fmt.Errorf("JAAS section %s, line %d: %s", p.in, p.tokens.line, what)
	}
	return fmt.Errorf("JAAS configuration, line %d: %s", p.tokens.line, what)
}

// section reads NAME { MODULES };
func (p *parser) section(f *File) error {
	if p.kind != word || p.word == "" {
		return p.fail("a section must begin with its name")
	}
	name := p.word
	p.next()
	if p.kind != '{' {
		return p.fail("the name of a section must be followed by {")
	}
	p.in = name
	p.unsupported = nil
	var modules []Module
	for p.next(); p.kind != '}'; p.next() {
		if p.kind == end {
			return p.fail("the section has no closing }")
		}
		m, err := p.module()
		if err != nil {
			return err
		}
		modules = append(modules, m)
	}
	p.next()
	if p.kind != ';' {
		return p.fail("the closing } must be followed by ;")
	}
	if _, twice := f.sections[name]; twice {
		return p.fail("another section has the same name")
	}
	f.sections[name] = modules
	f.unusable[name] = p.unsupported
	p.in = ""
	return nil
}

var flags = []string{"required", "requisite", "sufficient", "optional"}

// module reads CLASS FLAG OPTIONS; and stops at the semicolon.
func (p *parser) module() (Module, error) {
	if p.kind != word {
		return Module{}, p.fail("a login module must begin with its Java class name")
	}
	m := Module{Name: p.word, Options: map[string]string{}}
	p.next()
	if p.kind != word || !slices.Contains(flags, strings.ToLower(p.word)) {
		return m, p.fail("the name of a login module must be followed by required, requisite, " +
			"sufficient or optional")
	}
	for p.next(); p.kind != ';'; p.next() {
		if p.kind == end {
			return m, p.fail("a login module must end with ;")
		}
		if p.kind != word {
			return m, p.fail("an option must have the form name=value")
		}
		key := p.word
		p.next()
		if p.kind != '=' {
			return m, p.fail("an option must have the form name=value")
		}
		p.next()
		if p.kind != word {
			return m, p.fail("an option has no value: put quotes around a value that is not a " +
				"plain word")
		}
		if p.file {
			p.word = strings.ReplaceAll(p.word, "${/}", "/")
			_, property, opened := strings.Cut(p.word, "${")
			if opened && strings.Contains(property, "}") && p.unsupported == nil {
				p.unsupported = p.fail("Java system properties ${...} are not supported: write " +
					"the value itself")
			}
		}
		m.Options[key] = p.word
	}
	return m, nil
}
