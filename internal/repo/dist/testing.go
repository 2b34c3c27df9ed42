package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// testing writes the packages with which the tests of other languages start a broker, for a
// platform such as linux/amd64. It leaves out the languages that are not installed here.
func (r *release) testing(built []string, platform string) error {
	env := []string{"WEIR_BINARY=" + built[0], "WEIR_LICENSES=" + built[1], "WEIR_PLATFORM=" + platform,
		"WEIR_VERSION=" + r.version}
	for _, language := range []struct {
		name, program string
		write         func(env []string) error
	}{
		{"Python", "python3", r.writeWheel},
		{"Node.js", "npm", r.writeNodePackages},
		{"Java", "mvn", r.writeJars},
	} {
		if _, err := exec.LookPath(language.program); err != nil {
			progress("no package for %s, because %s is not installed", language.name, language.program)
			continue
		}
		progress("the package for %s on %s", language.name, platform)
		if err := language.write(env); err != nil {
			return err
		}
	}
	return nil
}

func (r *release) writeNodePackages(env []string) error {
	return run(env, "node", filepath.Join("testing", "node", "pack.mjs"), r.out)
}

func (r *release) writeJars(env []string) error {
	if err := run(env, filepath.Join("testing", "java", "pack"), r.out); err != nil {
		return err
	}
	if jars, err := filepath.Glob(filepath.Join(r.out, "*.jar")); err != nil || len(jars) == 0 {
		return fmt.Errorf("testing/java/pack wrote no jar to %s", r.out)
	}
	return nil
}

func (r *release) writeWheel(env []string) error {
	dir, err := os.MkdirTemp("", "weir-wheel-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := run(env, "python3", "-m", "pip", "wheel", "--no-deps", "--wheel-dir", dir,
		"./testing/python"); err != nil {
		return err
	}
	found, err := filepath.Glob(filepath.Join(dir, "*.whl"))
	if err != nil || len(found) != 1 {
		return fmt.Errorf("pip wrote %q, want a single wheel", found)
	}
	data, err := os.ReadFile(found[0])
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, filepath.Base(found[0])), data, 0o644)
}
