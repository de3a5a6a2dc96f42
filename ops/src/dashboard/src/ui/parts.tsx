// The small building blocks of all views.
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Schemas } from "../api/client";
import { connection } from "../state/cluster";
import type { Data } from "../state/data";
import { href } from "../state/router";
import { bytes, sentence } from "./format";
import type { Tone } from "./status";

type Children = { children?: ComponentChildren };

export function Page(
  props: Children & {
    title: string;
    parent?: [string, string];
    badge?: ComponentChildren;
    lead?: ComponentChildren;
    actions?: ComponentChildren;
  },
) {
  useEffect(() => {
    document.title = `${props.title} · Stardust`;
  }, [props.title]);
  return (
    <>
      <header class="page-head">
        <div>
          {props.parent && (
            <a class="parent" href={props.parent[1]}>
              {props.parent[0]}
            </a>
          )}
          <div class="title">
            <h1>{props.title}</h1>
            {props.badge}
          </div>
          {props.lead && <p class="muted">{props.lead}</p>}
        </div>
        {props.actions && <div class="actions">{props.actions}</div>}
      </header>
      {props.children}
    </>
  );
}

export function Card(props: Children & { title?: string; actions?: ComponentChildren }) {
  return (
    <section class="card">
      {props.title && (
        <header>
          <h2>{props.title}</h2>
          {props.actions && <div class="actions">{props.actions}</div>}
        </header>
      )}
      {props.children}
    </section>
  );
}

/** @param tabs the label and the last segment of each tab's address */
export function Tabs(props: { base: string[]; current: string; tabs: (false | [string, string])[] }) {
  return (
    <nav class="tabs" aria-label="Sections">
      {props.tabs
        .filter((tab) => tab !== false)
        .map(([label, segment]) => (
          <a
            key={label}
            href={href(...props.base, segment)}
            aria-current={segment === props.current ? "page" : undefined}
          >
            {label}
          </a>
        ))}
    </nav>
  );
}

export function Badge(props: { tone: Tone; label: string }) {
  return <span class={`badge ${props.tone}`}>{props.label}</span>;
}

/** A command that can be pasted into a shell. */
export function Command(props: { text: string }) {
  const [copied, setCopied] = useState("");
  const copy = () =>
    navigator.clipboard.writeText(props.text).then(
      () => setCopied(props.text),
      () => setCopied(""),
    );
  return (
    <div class="command">
      <code>{props.text}</code>
      {isSecureContext && (
        <button type="button" class="quiet small" onClick={copy}>
          {copied === props.text ? "Copied" : "Copy"}
        </button>
      )}
    </div>
  );
}

export function Empty(props: Children & { title: string; command?: string | false }) {
  return (
    <div class="empty">
      <strong>{props.title}</strong>
      {props.children && <p class="muted">{props.children}</p>}
      {props.command && <Command text={props.command} />}
    </div>
  );
}

export function Notice(props: Children & { tone: Tone }) {
  return (
    <div class={`notice ${props.tone}`} role={props.tone === "bad" ? "alert" : "status"}>
      {props.children}
    </div>
  );
}

export function Loading() {
  return (
    <p class="loading" role="status">
      Loading…
    </p>
  );
}

/** Shows data once it has arrived, and otherwise why it has not. */
export function Loaded<T>(props: { data: Data<T>; children: (value: T) => ComponentChildren }) {
  const { value, error } = props.data;
  if (value !== undefined) {
    return (
      <>
        {error && connection.value.state === "live" && <Notice tone="warn">This may be out of date: {error}</Notice>}
        {props.children(value)}
      </>
    );
  }
  return error ? <Notice tone="bad">{sentence(error)}</Notice> : <Loading />;
}

/** A bar for a share between 0 and 1. Without a tone, it turns amber and red as it fills. */
export function Meter(props: { label: string; share: number | undefined; text: string; tone?: Tone }) {
  const share = Math.min(1, props.share || 0);
  const tone = props.tone ?? (share > 0.95 ? "bad" : share > 0.8 ? "warn" : "busy");
  return (
    <div class="meter">
      <span class="muted">{props.label}</span>
      <span class="value">{props.text}</span>
      <span class="track">
        <span class={tone} style={{ width: `${share * 100}%` }} />
      </span>
    </div>
  );
}

/** How full a file system is. The percentage counts inodes if fewer of them are left. */
export function UseMeter({ use }: { use: Schemas["UsageFileSystem"] }) {
  const text = `${bytes(use.usedBytes)} of ${bytes(use.sizeBytes)}, ${use.usedPercent}%`;
  return <Meter label="Used" share={use.usedPercent / 100} text={text} />;
}

export function Figures(props: { items: [label: string, value: string][] }) {
  return (
    <dl class="figures">
      {props.items.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Leaves out the rows without a value. */
export function Facts(props: { rows: [label: string, value: ComponentChildren][] }) {
  return (
    <dl class="facts">
      {props.rows
        .filter(([, value]) => value)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** A link to the page of a VM, host or deployment. */
export function Link(props: { to: "vms" | "hosts" | "deployments"; name: string | undefined }) {
  return props.name ? <a href={href(props.to, props.name)}>{props.name}</a> : null;
}

/** A link to an application. It opens in a new tab, which cannot reach the dashboard's window. */
export function ExternalLink({ url }: { url: string }) {
  return (
    <a class="external" href={url} target="_blank" rel="noreferrer">
      {url}
    </a>
  );
}

export function VmLinks(props: { names: (string | undefined)[] | undefined }) {
  const names = props.names ?? [];
  return (
    <span class="links">
      {names.slice(0, 6).map((name) => (
        <Link key={name} to="vms" name={name} />
      ))}
      {names.length > 6 && <span class="muted">and {names.length - 6} more</span>}
    </span>
  );
}
