// Links to the documentation. The build takes the site's URL from AUTHRAI_DOCS_URL.

import { Anchor, Code, Stack, Text } from "@mantine/core";
import { Snippet } from "./copy";
import { openDialog } from "./dialog";
import { GUIDES, type Guide } from "./guides";

const SITE_URL = document.querySelector<HTMLMetaElement>("meta[name=docs-url]")?.content;
/** Where `scripts/docs serve` listens by default. */
const PREVIEW_URL = "http://127.0.0.1:4400";

/** Opens a guide in a new tab. In a build without a site, explains where to read it instead. */
export function GuideLink({ guide, label = "Read the guide" }: { guide: Guide; label?: string }) {
  if (!SITE_URL) {
    return (
      <Anchor
        component="button"
        type="button"
        flex="none"
        onClick={() => openDialog(GUIDES[guide], <LocalGuide guide={guide} />)}
      >
        {label}
      </Anchor>
    );
  }

  return (
    <Anchor href={`${SITE_URL}/${guide}/`} target="_blank" rel="noreferrer" flex="none">
      {label}
    </Anchor>
  );
}

function LocalGuide({ guide }: { guide: Guide }) {
  const url = `${PREVIEW_URL}/${guide}/`;
  return (
    <Stack gap="sm">
      <Text>
        This build has no documentation site. Read <Code>docs/{guide}.md</Code> in AuthRAI's source, or start the site
        from there:
      </Text>
      <Snippet code="scripts/docs serve" label="the command" />
      <Text>
        Then open{" "}
        <a href={url} target="_blank" rel="noreferrer">
          {url}
        </a>
        .
      </Text>
    </Stack>
  );
}
