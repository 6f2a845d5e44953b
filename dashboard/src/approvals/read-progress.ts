// Tracks what the reviewer has had on screen, so that nothing is approved unseen.

import {
  type KeyboardEvent,
  type MouseEvent,
  useEffect,
  useEffectEvent,
  useLayoutEffect,
  useRef,
  useState,
} from "react";

/** A click this soon after a button appeared was aimed at whatever was there before. */
const SETTLE_MS = 350;

/** How much of the previous screenful stays visible when the next is revealed, in pixels. */
const OVERLAP = 48;

/** Returns whether the top of `element` is in the window, with nothing over it. */
function isUncovered(element: HTMLElement) {
  const { left, top, width } = element.getBoundingClientRect();
  return element.contains(document.elementFromPoint(left + width / 2, top + 12));
}

/** Watches `content`, which scrolls inside `scroller`. */
export function useReadProgress() {
  const scroller = useRef<HTMLDivElement>(null);
  const content = useRef<HTMLDivElement>(null);
  const seen = useRef({ since: 0, hasTop: false, depth: 0 });
  const [hasMore, setHasMore] = useState(false);

  /** Records what is visible now. Returns whether the end of the content has been. */
  function measure(): boolean {
    if (!scroller.current || !content.current) return false;

    const { top, height } = content.current.getBoundingClientRect();
    const fold = Math.min(scroller.current.getBoundingClientRect().bottom, innerHeight);
    seen.current.hasTop ||= isUncovered(scroller.current);
    seen.current.depth = Math.max(seen.current.depth, fold - top);

    const hasEnd = seen.current.depth >= height - 1;
    setHasMore(!hasEnd);
    return hasEnd;
  }

  const onMove = useEffectEvent(measure);
  useLayoutEffect(() => {
    const mounted = new AbortController();
    const observer = new ResizeObserver(() => onMove());
    for (const element of [scroller.current, content.current]) {
      if (element) observer.observe(element);
    }
    addEventListener("scroll", () => onMove(), { capture: true, passive: true, signal: mounted.signal });

    seen.current.since = performance.now();
    onMove();
    return () => {
      mounted.abort();
      observer.disconnect();
    };
  }, []);

  /**
   * Scrolls to what the reviewer has yet to see, and returns whether there was any. A key, unlike a button, works from
   * anywhere on the page, so it also requires that the request is on screen right now.
   */
  function reveal({ isByKey }: { isByKey: boolean }): boolean {
    const element = scroller.current;
    if (!element) return true;

    const hasEnd = measure();
    if (isByKey ? !isUncovered(element) : !seen.current.hasTop) {
      element.scrollIntoView({ block: "start" });
      return true;
    }
    if (hasEnd) return false;

    element.scrollIntoView({ block: "nearest" });
    element.scrollBy({ top: Math.min(element.clientHeight, innerHeight) - OVERLAP });
    measure();
    return true;
  }

  /** Returns whether input was made before the content appeared, and has been waiting for a busy page. */
  const predates = ({ timeStamp }: { timeStamp: number }) => timeStamp < seen.current.since;

  return { scroller, content, hasMore, reveal, predates };
}

export type ReadProgress = ReturnType<typeof useReadProgress>;

/** Returns the props of a button that ignores double clicks, a held key, and clicks right after it appeared. */
export function useDeliberateClick(onClick: (event: MouseEvent) => void) {
  const [isSettled, setSettled] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(true), SETTLE_MS);
    return () => clearTimeout(timer);
  }, []);

  return {
    "aria-disabled": !isSettled,
    onClick(event: MouseEvent) {
      if (isSettled && event.detail <= 1) onClick(event);
    },
    onKeyDown(event: KeyboardEvent) {
      if (event.repeat && event.key === "Enter") event.preventDefault();
    },
  };
}
