// Package connlimit limits the resources that unauthenticated clients can use, by IP address.
// [PerAddressQuota] shares a fixed number of slots fairly, [PreAuthLimiter] limits connections that
// have not authenticated, and [RejectionLog] rate-limits log lines.
package connlimit
