// The part of Marked that the page reads. The library itself comes from its WebJar. A token has only the fields of its type.

export interface Token {
  type: string;
  raw: string;
  text: string;
  tokens?: Token[];
  block?: boolean;
  lang?: string;
  href: string;
  depth: number;
  ordered: boolean;
  start: number;
  items: Token[];
  checked: boolean;
  header: Cell[];
  rows: Cell[][];
}

export interface Cell {
  align: string | null;
  tokens: Token[];
}

export function lexer(markdown: string): Token[];
