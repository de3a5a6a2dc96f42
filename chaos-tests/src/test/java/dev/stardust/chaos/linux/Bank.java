package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.Operator;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;

/** Three VMs that pass money around a ring of long-lived TCP connections, and record it on their volumes. */
record Bank(Operator user, String deployment) {
    private static final List<String> BRANCHES = List.of("a", "b", "c");

    /** The amounts depend on the clock, so a VM that sends again after a restore sends other amounts. */
    private static final String BRANCH =
            """
            - name: %s
              image: busybox
              restart: always
              spread: true
              env: {NEXT: %s}
              ports: [%s]
              volumes: [{name: %1$s, path: /data, size: 16MiB, durability: replicated}]
              command:
              - sh
              - -c
              - |
                touch /data/in /data/out
                nc -ll -p 80 -e cat /data/owner &
                nc -ll -p 7 -e sh -c 'echo >>/data/connections; while read n; do echo $n >>/data/in; done' &
                until nc $NEXT 7 -e sh -c 'while usleep 50000; do
                  [ -e /tmp/hold ] && continue
                  read up idle </proc/uptime; n=1${up#*.}; echo $n >>/data/out; echo $n
                done'; do sleep 1; done
            """;

    static final String FILE =
            "name: bank\nprefix: true\nnetwork: ring\nvms:\n" + BRANCH.formatted("a", "b", "\"8080:80\"")
                    + BRANCH.formatted("b", "c", "") + BRANCH.formatted("c", "a", "");

    private static final String BOOKS =
            "for f in in out; do awk '{s += $1} END {print s + 0}' /data/$f; done; cat /data/connections | wc -l";

    /** @param connections how many the branch has accepted */
    private record Books(long received, long sent, long connections) {}

    String vm(String branch) {
        return deployment + "-" + branch;
    }

    private List<String> onAll(String script) {
        return BRANCHES.stream()
                .map(branch -> {
                    try {
                        return user.shell(vm(branch), script);
                    } catch (Exception e) {
                        throw new IllegalStateException(e);
                    }
                })
                .toList();
    }

    private List<Books> books() {
        return onAll(BOOKS).stream()
                .map(text -> text.lines()
                        .mapToLong(line -> Long.parseLong(line.strip()))
                        .toArray())
                .map(numbers -> new Books(numbers[0], numbers[1], numbers[2]))
                .toList();
    }

    /** Fails unless money arrives everywhere over the first connections, and none is lost or duplicated. */
    void audit() {
        Duration limit = Duration.ofMillis(Operator.LIMIT_MS);
        List<Books> before = books();
        eventually(limit, "money arrives at each branch of " + deployment, () -> {
            List<Books> now = books();
            return IntStream.range(0, now.size())
                    .allMatch(i -> now.get(i).received() > before.get(i).received());
        });
        onAll("touch /tmp/hold");
        eventually(
                limit,
                "the total of " + deployment + " is right",
                () -> books().stream()
                                .mapToLong(books -> books.received() - books.sent())
                                .sum()
                        == 0);
        assertEquals(
                List.of(1L, 1L, 1L), books().stream().map(Books::connections).toList());
        onAll("rm /tmp/hold");
    }
}
