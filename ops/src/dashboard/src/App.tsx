// The frame of the page, and the view for each address.
import { useEffect, useErrorBoundary } from "preact/hooks";
import { Dialog, Tasks } from "./actions/ActionUi";
import { asked, tasks } from "./actions/action";
import { messageOf } from "./api/client";
import { signInProblem, token } from "./api/session";
import { connection, forget, hosts, nodeName, problems } from "./state/cluster";
import { follow } from "./state/follow";
import { href, route } from "./state/router";
import { isDark, switchTheme } from "./state/theme";
import { isAdministrator, isOperator, signOut, user } from "./state/user";
import { sentence } from "./ui/format";
import { Loading, Notice, Page } from "./ui/parts";
import { DeploymentList, DeploymentView, DeployView } from "./views/DeploymentViews";
import { EventList } from "./views/EventList";
import { HostList, HostView } from "./views/HostViews";
import { IngressView } from "./views/IngressView";
import { MapView } from "./views/MapView";
import { Missing } from "./views/Missing";
import { DrainView, RebalanceView } from "./views/PlanViews";
import { Images, Networks, Secrets, Volumes } from "./views/ResourceViews";
import { SignIn } from "./views/SignIn";
import { StorageView } from "./views/StorageView";
import { Tokens } from "./views/Tokens";
import { VmList } from "./views/VmList";
import { VmView } from "./views/VmView";

const MENU = [
  ["Map", "Deployments", "VMs", "Hosts", "Events"],
  ["Storage", "Images", "Volumes", "Networks", "Ingress", "Secrets", "Tokens"],
];

/** The menu entries of the views that have none of their own. */
const PARENTS: Record<string, string> = { deploy: "deployments", rebalance: "" };

function Forbidden({ needs }: { needs: string }) {
  return (
    <Page title="Not allowed">
      <Notice tone="warn">This page needs the role {needs}. Ask an administrator for another token.</Notice>
    </Page>
  );
}

function View() {
  const [section = "", name, tab = ""] = route.value;
  const forAdministrators = <Forbidden needs="administrator" />;
  switch (section) {
    case "":
      return <MapView />;
    case "vms":
      return name ? <VmView name={name} tab={tab} /> : <VmList />;
    case "deployments":
      return name ? <DeploymentView name={name} tab={tab} /> : <DeploymentList />;
    case "deploy":
      return isOperator() ? <DeployView /> : <Forbidden needs="operator" />;
    case "rebalance":
      return isAdministrator() ? <RebalanceView /> : forAdministrators;
    case "hosts":
      if (name && tab === "drain") {
        return isAdministrator() ? <DrainView host={name} /> : forAdministrators;
      }
      return name ? <HostView name={name} tab={tab} /> : <HostList />;
    case "events":
      return (
        <Page title="Events">
          <EventList />
        </Page>
      );
    case "storage":
      return <StorageView />;
    case "images":
      return <Images />;
    case "volumes":
      return <Volumes />;
    case "networks":
      return <Networks />;
    case "ingress":
      return <IngressView />;
    case "secrets":
      return <Secrets />;
    case "tokens":
      return isAdministrator() ? <Tokens /> : forAdministrators;
    default:
      return <Missing what="page at this address" />;
  }
}

/** A fault in one view must not take the menu with it. */
function Guarded() {
  const [error] = useErrorBoundary((failure) => console.error(failure));
  return error ? <Notice tone="bad">This view has failed: {messageOf(error)}. Reload the page.</Notice> : <View />;
}

function Connection() {
  const { state, message = "" } = connection.value;
  const node = nodeName.value ? `The node ${nodeName.value}` : "The node";
  const stale = hosts.value ? " This is the last known state." : "";
  const silent = (hosts.value ?? []).filter((host) => host.cpuMillicores === undefined && host.name !== nodeName.value);
  const names = silent.length > 0 ? `, probably ${silent.map((host) => host.name).join(", ")}` : "";
  const texts: Record<string, string> = {
    unreachable: `${node} does not respond.${stale} The page reconnects by itself.`,
    "no-majority": `${node} cannot reach a majority of its cluster, so nothing can be changed.${stale} Start the nodes that are down${names}.`,
    refused: sentence(message),
  };
  return (
    texts[state] && (
      <div class="connection" data-connection={state}>
        <Notice tone="bad">{texts[state]}</Notice>
      </div>
    )
  );
}

/** Explains why a sign-in link has not replaced the tab's session. */
function FailedLink() {
  const dismiss = () => {
    signInProblem.value = "";
  };
  return (
    signInProblem.value && (
      <Notice tone="warn">
        You are still signed in as before. {sentence(signInProblem.value)}.{" "}
        <button type="button" class="link" onClick={dismiss}>
          Dismiss
        </button>
      </Notice>
    )
  );
}

function Menu() {
  const [section = ""] = route.value;
  const found = problems.value ?? [];
  const isLive = connection.value.state === "live";
  const entry = (label: string) => {
    const segment = label === "Map" ? "" : label.toLowerCase();
    return (
      <a key={label} href={href(segment)} aria-current={(PARENTS[section] ?? section) === segment ? "page" : undefined}>
        {label}
        {label === "Map" && found.length > 0 && (
          <span class={`count ${found[0]?.status === "error" ? "bad" : "warn"}`}>
            {found.length}
            <span class="hidden"> problems</span>
          </span>
        )}
      </a>
    );
  };
  return (
    <header class="menu">
      <a class="brand" href={href()}>
        <img src="/ui/assets/icon.svg" alt="" />
        Stardust
      </a>
      <nav aria-label="Main">
        {MENU.map((group) => (
          <div key={group[0]}>{group.filter((label) => label !== "Tokens" || isAdministrator()).map(entry)}</div>
        ))}
      </nav>
      <div class="account">
        <p class={`key ${isLive ? "good" : connection.value.state === "connecting" ? "off" : "bad"}`}>
          {isLive ? `Live from ${nodeName.value}` : "Not live"}
        </p>
        {user.value && (
          <p class="who">
            <b>{user.value.name}</b> <span class="muted">{user.value.role}</span>
          </p>
        )}
        <div>
          <button type="button" class="quiet small" onClick={switchTheme}>
            {isDark.value ? "Light" : "Dark"}
            <span class="hidden"> theme</span>
          </button>
          <button type="button" class="quiet small" onClick={signOut}>
            Sign out
          </button>
        </div>
      </div>
    </header>
  );
}

function Frame() {
  useEffect(() => {
    const stop = follow();
    return () => {
      stop();
      forget();
      user.value = undefined;
      asked.value = undefined;
      tasks.value = [];
    };
  }, []);
  const { state } = connection.value;
  return (
    <div class={state === "live" || state === "connecting" ? "frame" : "frame stale"}>
      <Menu />
      <main>
        <Connection />
        <FailedLink />
        {user.value ? <Guarded key={route.value.slice(0, 2).join("/")} /> : state === "connecting" && <Loading />}
      </main>
      <Dialog />
      <Tasks />
    </div>
  );
}

export function App() {
  return token.value ? <Frame key={token.value} /> : <SignIn />;
}
