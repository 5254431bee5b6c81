/** An authenticated client; see docs/guides/authentication.md. */
interface Identity {
  issuer: string;
  subject: string;
  claims: Record<string, unknown>;
}

/**
 * Returns the user on whose behalf the current handler runs, or undefined if the client is anonymous.
 * ctx.identity is an extension of Holdfast, so it is also undefined on Cloudflare.
 */
export function currentUser(ctx: DurableObjectState): string | undefined {
  return (ctx as { identity?: Identity | null }).identity?.subject;
}
