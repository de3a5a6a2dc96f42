package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.network.HttpRoute;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Holds the stored form of the values that feature level 24 has added. */
final class DeploymentSnapshotFormatTest {
    private static final Map<String, VolumeSnapshot> VOLUMES = Map.of("v", new VolumeSnapshot("ab", 16, "t"));

    @Test
    void valuesHaveTheirGoldenText() {
        assertGolden(
                """
                {"request":"r","made":"t","origin":"SCHEDULE","revision":2,"vms":[{"vm":"a","snapshot":"a-1","runs":true,\
                "address":"10.212.0.2","host":""}],"volumes":{"v":{"content":"ab","sizeMib":16,"made":"t"}},"notes":["n"],\
                "pausedMs":5}""",
                new DeploymentSnapshot(
                        "r",
                        "t",
                        null,
                        DeploymentSnapshot.Origin.SCHEDULE,
                        2,
                        List.of(new DeploymentSnapshot.Member("a", "a-1", true, "10.212.0.2", "")),
                        VOLUMES,
                        List.of("n"),
                        5));
        assertGolden(
                """
                {"id":"i","snapshot":"s@1","phase":"STARTING","vms":["a"],"started":["a"],"fenced":[],\
                "volumes":{"v":{"content":"ab","sizeMib":16,"made":"t"}}}""",
                new RestoreEntry(
                        "i", "s@1", RestoreEntry.Phase.STARTING, List.of("a"), List.of("a"), List.of(), VOLUMES));
        assertGolden(
                """
                {"snapshot":"s@1","expires":"t","idleS":60,"volumes":["v"],"networks":["n"]}""",
                new CloneEntry("s@1", "t", null, 60, Set.of("v"), Set.of("n")));
        assertGolden(
                """
                {"snapshot":"s@1","expires":"t","ttlS":40,"volumes":[],"networks":[]}""",
                new CloneEntry("s@1", "t", 40L, null, Set.of(), Set.of()));
        assertGolden(
                """
                {"originals":["s"],"egress":false,"ports":{},"exposed":[],"restored":"CONFINED"}""",
                new CloneSettings(List.of("s"), false, Map.of(), Set.of(), CloneSettings.Restored.CONFINED));
        assertGolden(
                """
                {"names":{"a.example":"web-c.pr.example"},"key":"k","keyDigest":"ab"}""",
                new CloneSettings.Previews(Map.of("a.example", "web-c.pr.example"), "k", "ab"));
        assertGolden(
                """
                {"deployment":"c","ports":{"/":20000},"preview":{"keyDigest":"ab","formerNames":{"a.example":"b.example"}}}""",
                new RouteEntry(
                        "c", Map.of("/", 20_000), new RouteEntry.Preview("ab", Map.of("a.example", "b.example"))));
        assertGolden(
                """
                {"deployment":"c","ports":{"/":20000},"formerBackends":{"/":{"group":"c-web","port":80}}}""",
                new RouteEntry("c", Map.of("/", 20_000), null, Map.of("/", new RouteEntry.Backend("c-web", 80))));
        assertGolden(
                """
                {"hosts":["a.example"],"path":"/api","port":80}""",
                new HttpRoute(List.of("a.example"), "/api", 80));
        assertGolden("{\"everyS\":60,\"keep\":3,\"memory\":true}", new SnapshotSchedule(60, 3, true));
        assertGolden("{\"seen\":{\"2\":5,\"5\":2}}", AddressSwap.of(Map.of(5, 2)));
        assertGolden(
                """
                {"name":"c","ports":{},"cloned":{"originals":["s"],"egress":false,"ports":{"80":20000},"exposed":[]}}""",
                new DeployOverrides(
                        "c", null, null, new CloneSettings(List.of("s"), false, Map.of(80, 20_000), Set.of(), null)));
    }

    @Test
    void aSwapGivesEachGuestItsAddressAndHidesNone() {
        Random random = new Random(1);
        List<Integer> all = IntStream.range(0, 8).boxed().toList();
        for (int round = 0; round < 500; round++) {
            List<Integer> guests = new ArrayList<>(all);
            Collections.shuffle(guests, random);
            Map<Integer, Integer> wanted = new HashMap<>();
            all.stream()
                    .filter(address -> random.nextBoolean())
                    .forEach(address -> wanted.put(address, guests.get(address)));
            AddressSwap swap = AddressSwap.of(wanted);
            wanted.forEach((address, guest) -> assertEquals(guest, swap.seenAs(address)));
            assertEquals(all, all.stream().map(swap::seenAs).sorted().toList(), wanted.toString());
        }
    }

    private static void assertGolden(String text, Object value) {
        assertEquals(text, Json.write(value));
        assertEquals(value, Json.read(text, value.getClass()));
    }
}
