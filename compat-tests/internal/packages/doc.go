// Package packages installs what the tests need from PyPI, npm and Maven, and pins the versions of the
// client libraries.
//
// Each set of packages is installed once, into its own directory below weir-clients in the user's
// cache directory. Tests must not write there. A missing runtime fails the test instead of skipping it.
package packages
