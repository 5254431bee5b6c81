// Package draft tells the data of development builds apart.
//
// Until the first release, formats change without a new version, so a version alone does not say
// whether data can be read. Whatever outlives a build therefore also carries a draft number: data
// directories, backups and exported objects.
package draft
