import type { ComponentChildren } from "preact";
import type { Move } from "../state/cluster";
import { bytes, duration } from "../ui/format";
import { Badge, Figures, Link } from "../ui/parts";

const PAGE_BYTES = 4_096;

/** The rounds of a live migration, what it has sent and saved, and the guest's pause. */
export function MoveCard(props: { move: Move; isDone: boolean; children?: ComponentChildren }) {
  const { vm, from, to, progress } = props.move;
  const rounds = progress?.rounds ?? [];
  const going = props.isDone ? undefined : progress?.going;
  // A round's pages were sent, or were zero or on the target already. Sent pages are also compressed.
  const pages = rounds.reduce(
    (sum, round) => sum + round.sent + round.zero + round.base + round.same + round.unchanged,
    going?.pages ?? 0,
  );
  const sent = (progress?.bytes ?? 0) + (going?.bytes ?? 0);
  const saved = Math.max(0, pages * PAGE_BYTES - sent);
  const largest = Math.max(1, ...rounds.map((round) => round.bytes));
  const estimate = progress?.estimateMs ? `about ${duration(progress.estimateMs)}` : "not yet";
  return (
    <article class="card move" data-move={vm} data-done={props.isDone}>
      <header>
        <div>
          <strong>
            <Link to="vms" name={vm} />
          </strong>{" "}
          <span class="muted">
            {from} → {to}
          </span>
        </div>
        <Badge
          tone={props.isDone ? "good" : "busy"}
          label={props.isDone ? "moved" : going ? `round ${going.round}, ${going.percent}%` : "moving"}
        />
        {props.children}
      </header>
      {progress && (rounds.length > 0 || !props.isDone) && (
        <div class="move-body">
          <Figures
            items={[
              ["Rounds", String(rounds.length + (going ? 1 : 0))],
              ["Sent", bytes(sent)],
              ["Saved", bytes(saved)],
              ["Pause", progress.pausedUs ? duration(progress.pausedUs / 1_000) : estimate],
            ]}
          />
          <div
            class="rounds"
            role="img"
            aria-label={`Bytes of each round: ${rounds.map((round) => bytes(round.bytes)).join(", ")}`}
          >
            {rounds.slice(-12).map((round) => (
              <span
                key={round.round}
                class={round.final ? "warn" : "busy"}
                style={{ height: `${(100 * round.bytes) / largest}%` }}
                title={`${round.final ? "Last round, with the guest paused" : `Round ${round.round}`}: ${bytes(round.bytes)} in ${duration(round.ms)}`}
              />
            ))}
            {going && <span class="busy going" style={{ height: `${going.percent}%` }} />}
          </div>
        </div>
      )}
      {!props.isDone && !!progress?.slowedPercent && (
        <p class="muted">
          The guest is slowed by {progress.slowedPercent}%, because it writes faster than the link carries.
        </p>
      )}
    </article>
  );
}
