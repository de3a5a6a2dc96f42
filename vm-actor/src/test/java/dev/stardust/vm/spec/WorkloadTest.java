package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WorkloadTest {
    /** The workload of an image whose entry point has two elements. */
    private static final Workload IMAGE = Workload.builder()
            .command(List.of("/bin/app", "--serve", "80"))
            .entrypoint(2)
            .setup(GuestSetup.stoppedBy(3))
            .build();

    private static VmSpec vm(String fields) {
        return DeploymentSpec.parse("f", "name: d\nvms:\n- {name: a, " + fields + "}")
                .vms()
                .get(0);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "image: i | /bin/app --serve 80",
                "image: i, args: [81, -v] | /bin/app --serve 81 -v",
                "image: i, args: [] | /bin/app --serve",
                "image: i, command: [sh] | sh",
                "image: i, command: [sh], args: [-c, x] | sh -c x"
            })
    void argumentsKeepTheEntryPointAndACommandReplacesIt(String fields, String wanted) {
        Workload workload = vm(fields).workload().over(IMAGE);
        assertEquals(wanted, String.join(" ", workload.command()));
        assertNull(workload.args());
        assertEquals(3, workload.guest().signal());
    }

    @Test
    void anImageOfAnOlderVersionHasNoEntryPoint() {
        Workload old = Workload.builder().command(List.of("a", "b")).build();
        assertEquals(
                List.of("c"), vm("image: i, args: [c]").workload().over(old).command());
    }

    @Test
    void parsesGuestSettingsAndOmitsUnsetOnes() {
        GuestSetup setup = vm("image: i, hostname: box, hosts: {db: 10.0.0.5, gw: host-gateway}, dns: [1.1.1.1, '::1'],"
                        + " tmpfs: [/a, '/b:size=4m,exec'], readOnly: true, stopSignal: SIGINT, stopTimeoutS: 0")
                .workload()
                .guest();
        assertEquals(
                new GuestSetup(
                        "box",
                        Map.of("db", "10.0.0.5", "gw", "host-gateway"),
                        List.of("1.1.1.1", "::1"),
                        Map.of("/a", "", "/b", "size=4m,exec"),
                        true,
                        2,
                        0),
                setup);
        assertEquals(Workload.OF_IMAGE, vm("image: i").workload());
        assertEquals(256, vm("image: i").memoryMib());
    }

    @ParameterizedTest
    @CsvSource({
        "hostname: a b, hostname",
        "hosts: {a: here}, hosts.a",
        "dns: [one], dns",
        "tmpfs: [a], tmpfs",
        "stopSignal: SIGNONE, stopSignal",
        "stopTimeoutS: -1, stopTimeoutS",
        "diskSize: 1x, diskSize"
    })
    void errorNamesTheInvalidField(String fields, String field) {
        SpecException refused = assertThrows(SpecException.class, () -> vm("image: i, " + fields));
        assertTrue(refused.getMessage().contains("vms[0]." + field + ": "), refused.getMessage());
    }

    @Test
    void yamlBooleansStayStringsInStringFields() {
        Map<String, String> env = vm("image: i, env: {A: on, B: no, C: Yes, D: True, E: 010, F: 1e3, G: 12:30}")
                .workload()
                .variables();
        assertEquals(Map.of("A", "on", "B", "no", "C", "Yes", "D", "True", "E", "010", "F", "1e3", "G", "12:30"), env);
        assertEquals(List.of("no"), vm("image: i, args: [no]").workload().args());
        assertTrue(vm("image: i, tty: Yes").workload().terminal());
        assertTrue(!vm("image: i, tty: off").workload().terminal());
    }

    @ParameterizedTest
    @CsvSource({"SIGTERM, 15", "term, 15", "9, 9", "SIGRTMIN+3, 37", "RTMIN, 34", "HUP, 1", "SYS, 31"})
    void parsesSignalNamesAndNumbers(String text, int number) {
        assertEquals(Optional.of(number), Signals.number(text));
    }

    @ParameterizedTest
    @CsvSource({"0", "65", "SIG", "RTMIN+40", "nonsense"})
    void rejectsUnknownSignals(String text) {
        assertEquals(Optional.empty(), Signals.number(text));
    }
}
