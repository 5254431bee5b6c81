// Operational transformation for plain text. Positions and lengths count UTF-16 code units.

/** Replaces `length` code units at `position` with `content`. */
export interface Splice {
  position: number;
  length: number;
  content: string;
}

/** One or more ascending, disjoint splices, with positions in the text before the edit. */
export type Edit = Splice[];

export function end(splice: Splice): number {
  return splice.position + splice.length;
}

export function apply(text: string, edit: Edit): string {
  // Working from the end keeps the remaining positions valid.
  return edit.reduceRight(
    (result, splice) =>
      result.slice(0, splice.position) + splice.content + result.slice(end(splice)),
    text,
  );
}

/**
 * Transforms an edit so that it can follow an earlier edit of the same text. Text that the earlier
 * edit inserted is never deleted, and comes first if both insert at the same position.
 */
export function transform(edit: Edit, earlier: Edit): Edit {
  const result: Edit = [];
  for (const splice of edit) {
    const { content } = splice;
    if (content) result.push({ position: shift(splice.position, earlier), length: 0, content });
    for (const [from, to] of untouchedRanges(splice.position, end(splice), earlier)) {
      const position = shift(from, earlier);
      const last = result.at(-1);
      if (last && end(last) === position) last.length += to - from;
      else result.push({ position, length: to - from, content: "" });
    }
  }
  if (result.length > 0) return result;
  return [{ position: shift(edit[0].position, earlier), length: 0, content: "" }];
}

/** Maps a position in the text before an edit to the text after it. */
function shift(position: number, edit: Edit): number {
  let shifted = position;
  for (const splice of edit) {
    if (splice.position > position) break;
    shifted += splice.content.length - Math.min(splice.length, position - splice.position);
  }
  return shifted;
}

/** Yields the parts of [from, to) that an edit does not delete, split where it inserts. */
function* untouchedRanges(from: number, to: number, edit: Edit): Generator<[number, number]> {
  for (const splice of edit) {
    if (splice.position >= to) break;
    if (splice.position > from) yield [from, splice.position];
    from = Math.max(from, end(splice));
  }
  if (from < to) yield [from, to];
}
