// Package weburl parses the addresses of other servers and of files in settings, which begin with
// http:, https: or file:.
package weburl
