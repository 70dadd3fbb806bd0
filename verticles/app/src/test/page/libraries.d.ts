// What the page uses of its libraries, which come from their WebJars as globals.

declare namespace marked {
  /** A token has only the fields of its type. */
  type Token = { type: string; raw: string; text: string; href: string; depth: number; checked: boolean };

  interface Rule {
    name: string;
    level: "block" | "inline";
    start(text: string): number | undefined;
    tokenizer(text: string): Partial<Token> | undefined;
    renderer?(token: Token): string;
  }

  class Marked {
    constructor(options: {
      extensions: Rule[];
      tokenizer: Record<string, () => undefined>;
      walkTokens(token: Token): void;
      /** False leaves a token to Marked's own renderer. */
      renderer: Record<string, (token: Token) => string | false>;
    });
    parse(markdown: string): string;
  }
}

declare namespace DOMPurify {
  function sanitize(
    html: string,
    options: { ALLOWED_TAGS: string[]; ALLOWED_ATTR: string[]; RETURN_DOM_FRAGMENT: true },
  ): DocumentFragment;
}

declare namespace katex {
  function render(
    tex: string,
    into: Element,
    options: { displayMode: boolean; strict: boolean; errorColor: string; maxSize: number },
  ): void;
}

declare namespace hljs {
  function getLanguage(name: string): object | undefined;
  function highlight(code: string, options: { language: string }): { value: string };
}

/** wllama is a module, and no global. */
declare class Wllama {
  constructor(paths: { default: string }, config: { suppressNativeLog: boolean; logger: object });
  setCompat(compat: { wasm: string; worker: { code: string } } | null, mode: "firefox_safari"): void;
  loadModel(files: Blob[], options: Record<string, number | undefined>): Promise<void>;
  getLoadedContextInfo(): { n_vocab: number };
  createChatCompletion(body: object): Promise<AsyncIterable<import("./kept-answer.js").Chunk>>;
  createCompletion(body: object): Promise<AsyncIterable<import("./kept-answer.js").Chunk>>;
  exit(): Promise<void>;
}

// What the service worker uses of its scope. TypeScript's own types for workers cannot be mixed with those for pages.

type PageFetch = {
  request: Request;
  clientId: string;
  resultingClientId: string;
  respondWith(response: Promise<Response>): void;
};

interface PageWorker {
  registration: { scope: string };
  clients: { claim(): Promise<void> };
  skipWaiting(): void;
  addEventListener(type: "install", listener: () => void): void;
  addEventListener(type: "fetch", listener: (event: PageFetch) => void): void;
  addEventListener(
    type: "message",
    listener: (event: {
      data: string[] | "use";
      source: { id: string };
      ports: MessagePort[];
      waitUntil(work: Promise<void>): void;
    }) => void,
  ): void;
}
