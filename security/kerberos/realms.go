//go:build !weir_lean

package kerberos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The library reads a part of the format of krb5.conf. The functions below read the format of MIT
// Kerberos, which the JDK reads too, and write what the library needs in its form.

// maxIncludes bounds how deeply files may include others.
const maxIncludes = 10

// understoodDefaults are the settings of [libdefaults] that a login uses. Others can have values
// that the library refuses, such as dns_canonicalize_hostname = fallback.
var understoodDefaults = []string{
	"default_realm", "default_tkt_enctypes", "default_tgs_enctypes", "permitted_enctypes",
	"allow_weak_crypto", "clockskew", "dns_lookup_kdc", "forwardable", "noaddresses", "proxiable",
	"renew_lifetime", "ticket_lifetime", "udp_preference_limit",
}

// usualKinds are the encryption types that a client asks for if the file names none: all of
// findKind.
const usualKinds = "aes256-cts-hmac-sha1-96 aes128-cts-hmac-sha1-96 " +
	"aes256-cts-hmac-sha384-192 aes128-cts-hmac-sha256-128"

// realmsFile collects the sections of krb5.conf and of the files that it includes.
type realmsFile struct {
	section  string
	sections map[string][]string // the lines of the sections that are copied
	defaults map[string]string   // the settings of [libdefaults]; the first value counts
}

// readRealmsFile returns the content of krb5.conf in the form of the library.
func readRealmsFile(path string) (string, error) {
	f := realmsFile{sections: map[string][]string{}, defaults: map[string]string{}}
	if err := f.read(path, 0); err != nil {
		return "", err
	}
	return f.text(), nil
}

func (f *realmsFile) read(path string, depth int) error {
	if depth > maxIncludes {
		return fmt.Errorf("%s: files include each other more than %d levels deep", path, maxIncludes)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		switch directive, target := cutDirective(line); {
		case directive == "include":
			err = f.read(target, depth+1)
		case directive == "includedir":
			err = f.readFolder(target, depth+1)
		case line[0] == '[':
			f.section, _, _ = strings.Cut(line[1:], "]")
		default:
			f.add(line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// cutDirective splits a line such as "include PATH". As in MIT Kerberos, the path is the rest of
// the line, and can contain spaces. Both results are empty for a single word or a "name = value".
func cutDirective(line string) (directive, path string) {
	i := strings.IndexAny(line, " \t")
	if i < 0 {
		return "", ""
	}
	if path = strings.TrimSpace(line[i:]); strings.HasPrefix(path, "=") {
		return "", ""
	}
	return line[:i], path
}

// readFolder reads the files of a folder whose names end in .conf, or have only letters, digits,
// dashes and underscores, as MIT Kerberos does. A missing folder is no error, as for the JDK.
func (f *realmsFile) readFolder(path string, depth int) error {
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		isOther := func(c rune) bool {
			return c != '-' && c != '_' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z')
		}
		name := e.Name()
		if e.IsDir() || name[0] == '.' || !strings.HasSuffix(name, ".conf") && strings.ContainsFunc(name, isOther) {
			continue
		}
		if err := f.read(filepath.Join(path, name), depth); err != nil {
			return err
		}
	}
	return nil
}

// add adds a line to the current section.
func (f *realmsFile) add(line string) {
	switch f.section {
	case "realms", "domain_realm":
		f.sections[f.section] = append(f.sections[f.section], line)
	case "libdefaults":
		name, value, _ := strings.Cut(line, "=")
		name = strings.TrimSuffix(strings.TrimSpace(name), "*") // a star marks a final value
		if _, isSet := f.defaults[name]; !isSet && slices.Contains(understoodDefaults, name) {
			f.defaults[name] = strings.TrimSpace(value)
		}
	}
}

// text returns the file for the library.
func (f *realmsFile) text() string {
	d := f.defaults
	if d["permitted_enctypes"] == "" {
		d["permitted_enctypes"] = usualKinds
	}
	for _, name := range []string{"permitted_enctypes", "default_tkt_enctypes", "default_tgs_enctypes"} {
		if d[name] == "" {
			d[name] = d["permitted_enctypes"]
		}
		d[name] = expandKinds(d[name])
	}
	if d["dns_lookup_kdc"] == "" {
		d["dns_lookup_kdc"] = "true"
	}
	var b strings.Builder
	b.WriteString("[libdefaults]\n")
	for _, name := range understoodDefaults {
		if value, ok := d[name]; ok {
			fmt.Fprintf(&b, "%s = %s\n", name, value)
		}
	}
	for _, section := range []string{"realms", "domain_realm"} {
		fmt.Fprintf(&b, "[%s]\n%s\n", section, strings.Join(f.sections[section], "\n"))
	}
	return b.String()
}

// expandKinds returns a list of encryption types with spaces and full names. In the file, commas
// can separate them, and a name can stand for several.
func expandKinds(list string) string {
	var all []string
	for _, name := range strings.FieldsFunc(list, func(c rune) bool { return c == ',' || c == ' ' || c == '\t' }) {
		switch strings.ToLower(name) {
		case "default", "aes":
			name = usualKinds
		case "aes256-sha2":
			name = "aes256-cts-hmac-sha384-192"
		case "aes128-sha2":
			name = "aes128-cts-hmac-sha256-128"
		case "aes256-cts", "aes256-sha1":
			name = "aes256-cts-hmac-sha1-96"
		case "aes128-cts", "aes128-sha1":
			name = "aes128-cts-hmac-sha1-96"
		}
		all = append(all, name)
	}
	return strings.Join(all, " ")
}
