// Package cputime reads the processor time of this process. Unlike the time that passes, it does
// not depend on other programs.
package cputime
