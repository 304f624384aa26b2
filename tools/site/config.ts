// VitePress's settings. They make it read Markdown as GitHub does. Its own types are not installed in a checkout.
import { anchorOf } from "./anchor.ts";
import type { SidebarItem } from "./sidebar.ts";

type RenderRule = (...args: readonly unknown[]) => string;

interface Markdown {
  readonly renderer: { readonly rules: Record<"code_inline" | "code_block", RenderRule> };
  render(source: string, page: object): string;
}

export interface SiteOptions {
  /** The path at which the site is served, with a slash at each end. */
  readonly base: string;
  readonly outDir: string;
}

export function siteConfig({ base, outDir }: SiteOptions, sidebar: readonly SidebarItem[]) {
  return {
    base,
    outDir,
    title: "Weft",
    description: "One network for containers on many Linux hosts",
    head: [["link", { rel: "icon", href: `${base}icon.svg` }]],
    metaChunk: true,
    markdown: {
      html: false,
      linkify: false,
      attrs: { disable: true },
      anchor: { slugify: anchorOf },
      config: keepBraces,
    },
    themeConfig: {
      logo: "/icon.svg",
      nav: [{ text: "Contents", link: "/docs/" }],
      sidebar,
      outline: [2, 3],
      search: { provider: "local", options: { detailedView: true, _render: renderForSearch } },
    },
    // The search index is large, and is loaded only for a search.
    vite: { build: { chunkSizeWarningLimit: 2000 } },
  };
}

/** Vue would evaluate Go templates such as `{{.Name}}`. VitePress prevents that only in fenced blocks. */
function keepBraces({ renderer: { rules } }: Markdown): void {
  for (const name of ["code_inline", "code_block"] as const) {
    const render = rules[name];
    rules[name] = (...args) => render(...args).replace("<code", "<code v-pre");
  }
}

/** Only the user's manual is searched, without the pages for Weft's developers. */
function renderForSearch(source: string, page: { readonly relativePath: string }, markdown: Markdown): string {
  const isForUsers = /^(index\.md|docs\/(?!decisions\/|protocols\/|openapi))/.test(page.relativePath);
  return isForUsers ? markdown.render(source, page) : "";
}
