// Package connlimit limits the resources that one client can use. [PerAddressQuota] shares a fixed
// number of slots fairly among IP addresses, [PreAuthLimiter] limits connections that have not
// authenticated, [RateLimiter] limits the requests, sockets and messages of an identity or address,
// [FailureLimiter] limits failed authentications, and [RejectionLog] rate-limits log lines.
package connlimit
