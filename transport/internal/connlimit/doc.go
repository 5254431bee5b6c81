// Package connlimit limits the resources that unauthenticated clients can use, by IP address.
// [Quota] shares a fixed number of slots fairly, [PendingConns] limits connections that have not
// authenticated, and [RejectionLog] rate-limits log lines.
package connlimit
