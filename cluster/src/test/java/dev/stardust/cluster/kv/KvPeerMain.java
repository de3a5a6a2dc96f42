package dev.stardust.cluster.kv;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Runs a Raft peer as a separate process for tests. It reads lines of {@code VERB ID ARGUMENTS...} and responds with
 * {@code ID ANSWER}.
 */
final class KvPeerMain {
    private KvPeerMain() {}

    /** Arguments: peer id, address, group, directory, "first" or "joining", snapshot threshold. */
    public static void main(String[] args) throws Exception {
        UUID group = UUID.fromString(args[2]);
        RaftSettings settings = args[4].equals("first")
                ? RaftSettings.first(args[0], args[1], group, Path.of(args[3]))
                : RaftSettings.joining(args[0], args[1], group, Path.of(args[3]));
        RaftKvStore kvStore =
                RaftKvStore.start(settings.withTimes(40_000, 1_000).withSnapshotThreshold(Long.parseLong(args[5])));
        answer("started", "ok");
        try (BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                run(kvStore, line.split(" "));
            }
        }
        kvStore.close();
        System.exit(0);
    }

    private static void run(RaftKvStore kvStore, String[] words) {
        String id = words[1];
        var unused =
                switch (words[0]) {
                    case "put" ->
                        kvStore.commit(new Txn(words[2], List.of(), List.of(new Op.Put(words[3], words[4]))))
                                .whenComplete(
                                        (r, e) -> answer(id, e == null ? r.applied() + " " + r.revision() : "" + e));
                    case "in-term" ->
                        kvStore.commit(new Txn(
                                        UUID.randomUUID().toString(),
                                        List.of(new Compare.InTerm(Long.parseLong(words[2]))),
                                        List.of(new Op.Put(words[3], ""))))
                                .whenComplete((r, e) -> answer(id, e == null ? "" + r.applied() : "" + e));
                    case "read" ->
                        kvStore.current()
                                .whenComplete((state, e) -> answer(
                                        id,
                                        e == null
                                                ? state.under(words[2]).stream()
                                                        .map(Entry::key)
                                                        .collect(Collectors.joining(","))
                                                : "" + e));
                    case "add" ->
                        kvStore.addPeer(words[2], words[3])
                                .whenComplete((r, e) -> answer(id, e == null ? "" + r : "" + e));
                    case "added" -> {
                        answer(id, added(kvStore));
                        yield null;
                    }
                    case "term" -> {
                        answer(
                                id,
                                kvStore.leaderTerm().isPresent()
                                        ? "" + kvStore.leaderTerm().getAsLong()
                                        : "none");
                        yield null;
                    }
                    default -> throw new IllegalArgumentException(words[0]);
                };
    }

    private static String added(RaftKvStore kvStore) {
        try {
            kvStore.awaitAdded(60_000);
            return "yes";
        } catch (InterruptedException | KvException e) {
            return e.toString();
        }
    }

    private static synchronized void answer(String id, String text) {
        System.out.println(id + " " + text);
        System.out.flush();
    }
}
