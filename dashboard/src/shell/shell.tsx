// The app shell: the sidebar, the search, and the current page if the caller has access.

import { AppShell, Burger, Group, Kbd, Text, UnstyledButton } from "@mantine/core";
import { useDisclosure, useHotkeys } from "@mantine/hooks";
import { IconLock, IconSearch } from "@tabler/icons-react";
import { Outlet, useLocation } from "@tanstack/react-router";
import { useCan, useIdentity } from "../api/session";
import { Dialogs, hasDialog } from "../ui/dialog";
import { Empty } from "../ui/empty";
import { GuideLink } from "../ui/guide";
import { Untrusted } from "../ui/untrusted";
import { Page } from "../ui/page";
import { Account } from "./account";
import { Logo } from "./logo";
import { Navigation, SectionTabs } from "./navigation";
import { type PageEntry, pageAt, useCanOpen } from "./pages";
import { BackgroundErrors } from "./background-errors";
import { Search } from "./search";
import { EnvironmentMenu, Health, TestBanner } from "./state";

export function Shell() {
  const identity = useIdentity();
  const [isNavigating, navigation] = useDisclosure();
  const [isSearching, search] = useDisclosure();
  useHotkeys([["mod+K", () => hasDialog() || search.open()]], []);
  const isTest = identity.environment === "test";
  return (
    <>
      <AppShell
        layout="alt"
        transitionDuration={0}
        header={{ height: "calc(54px + var(--banner))" }}
        navbar={{ width: 232, breakpoint: "sm", collapsed: { mobile: !isNavigating } }}
      >
        <a className="skip" href="#main">
          Skip to content
        </a>
        {isTest && <TestBanner />}
        <AppShell.Navbar aria-label="Pages" className="sidebar" data-open={isNavigating || undefined}>
          <Group gap="xs" wrap="nowrap" px={8} pb="sm">
            <Logo />
            <div className="organization">
              <Text fw={600} truncate>
                <Untrusted text={identity.organization_name ?? "Operator"} />
              </Text>
              <Text c="dimmed" size="xs">
                AuthRAI
              </Text>
            </div>
            <Burger opened onClick={navigation.close} hiddenFrom="sm" size="sm" aria-label="Close menu" />
          </Group>
          <AppShell.Section grow className="entries">
            <Navigation onChoose={navigation.close} />
          </AppShell.Section>
          <Account />
        </AppShell.Navbar>
        <AppShell.Header className="topbar">
          <Burger onClick={navigation.open} hiddenFrom="sm" size="sm" aria-label="Open menu" />
          <UnstyledButton className="search" onClick={search.open}>
            <IconSearch size={15} aria-hidden />
            <span>Search, or paste any ID or token</span>
            <Kbd visibleFrom="sm">Ctrl K</Kbd>
          </UnstyledButton>
          <PageGuide />
          <Health />
          <EnvironmentMenu />
        </AppShell.Header>
        <AppShell.Main>
          <div id="main" className="content" tabIndex={-1}>
            <BackgroundErrors />
            <SectionTabs />
            <PermittedPage />
          </div>
        </AppShell.Main>
      </AppShell>
      {isSearching && <Search onClose={search.close} />}
      <Dialogs />
    </>
  );
}

function PageGuide() {
  const guide = useLocation({ select: ({ pathname }) => pageAt(pathname)?.guide });
  return guide && <GuideLink guide={guide} label="Guide" />;
}

function PermittedPage() {
  const path = useLocation({ select: ({ pathname }) => pathname });
  const canOpen = useCanOpen();
  const page = pageAt(path);
  // The first page redirects a caller who cannot open it.
  if (!page || page.to === "/" || canOpen(page)) return <Outlet />;

  return (
    <Page title={page.title}>
      <Empty icon={IconLock} title="You do not have access to this page">
        <Requirement page={page} />
      </Empty>
    </Page>
  );
}

function Requirement({ page }: { page: PageEntry }) {
  const can = useCan();
  const [need] = page.needs;
  if (need === "operator_key") return "It requires an operator key.";
  if (can("operator_key")) return "It belongs to an organization. Sign in as one of its people, or with its API key.";
  if (need === "person") return "It requires signing in as a person.";
  return `It requires the ${need} permission, which an admin can give you.`;
}
