// Makes the sidebar from the manual's table of contents: each heading is a group, and each list item's first link a page.
import { contentsPage, readSource, resolveLink, sitePathOf } from "./pages.ts";

export interface SidebarItem {
  readonly text: string;
  readonly link?: string;
  readonly items?: readonly SidebarItem[];
  readonly collapsed?: boolean;
}

export function readSidebar(): readonly SidebarItem[] {
  return itemsOf(readSource(contentsPage), "##");
}

function itemsOf(markdown: string, headingMark: string): readonly SidebarItem[] {
  const [intro = "", ...sections] = markdown.split(`\n${headingMark} `);
  const pages = [...intro.matchAll(/^- \[(.+?)\]\(([^)#]+)(#[^)]*)?\)/gm)].map(
    ([, text = "", link = "", anchor = ""]) => ({
      text: text.replaceAll("`", ""),
      link: `/${sitePathOf(resolveLink(contentsPage, link))}${anchor}`,
    }),
  );
  const groups = sections.map((section) => ({
    text: section.slice(0, section.indexOf("\n")),
    items: itemsOf(section, `${headingMark}#`),
    collapsed: false,
  }));
  return [...pages, ...groups.filter(({ items }) => items.length > 0)];
}
