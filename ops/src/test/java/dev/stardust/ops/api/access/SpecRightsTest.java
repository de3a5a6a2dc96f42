package dev.stardust.ops.api.access;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.security.Grants;
import dev.stardust.cluster.security.Role;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.api.rights.WorkerGroups;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.workload.snapshot.RecordFields;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.state.BaseEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.TokenEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A new field of a VM fails here until it is listed as harmless, or as one that {@link SpecRights} checks. */
class SpecRightsTest {
    private static final String HARMLESS =
            """
            name memoryMib cpus.count cpus.template strict spread itself id
            boot.args boot.protocol boot.isoEntry boot.modules.args
            disks.readOnly disks.limit.iops disks.limit.mibPerSecond disks.imageUnknown
            networks.mtu networks.limitMbits networks.address networks.cluster.names networks.cluster.prefix networks.cluster.egress
            extras.volumes.path extras.volumes.readOnly extras.volumes.sizeMib extras.volumes.was extras.volumes.replicated extras.volumes.dedup
            extras.volumes.populate extras.folders.path extras.folders.readOnly extras.dedup extras.durability extras.imageVolumes
            workload.command workload.variables workload.folder workload.user workload.terminal workload.input workload.args workload.entrypoint
            workload.stored.version workload.stored.name workload.stored.variables extras.log.
            networks.cluster.http. extras.shares.path extras.shares.subpath extras.shares.readOnly extras.shares.populate
            """;

    /** Records that describe only the inside of a guest. */
    private static final String HARMLESS_RECORDS =
            "workload.health. workload.setup. workload.stored.file. extras.shape. extras.hardware. extras.persistentMemory.";

    /** No request can set these. They come from an image, or from a snapshot or a trusted bundle that the caller may use. */
    private static final String RESOLVED =
            "base memory state cpus.features disks.manifest disks.image disks.wanted extras.volumes.content linux.";

    /** Checked, or usable only together with a checked field. */
    private static final String REACHING =
            """
            boot.kernel boot.initrd boot.modules.path workload.secrets extras.folders.folder hypervisor extras.devices
            networks.bridge networks.mac networks.ports. networks.cluster.ports.
            extras.volumes.name workload.stored.secret networks.cluster.networks
            extras.folders.file extras.folders.nolock
            extras.shares.volume extras.shares.server extras.fileServer
            """;

    private static final Grants ALL =
            new Grants(List.of("/srv"), List.of("br0"), List.of("8000-8099"), null, true, true, null);

    private static Caller operator(String prefix, Grants grants) {
        return new Caller("ann", "1", Role.OPERATOR, prefix, grants);
    }

    private static ResolvedSpec vm(String fields, String network) {
        VmSpec vm = DeploymentSpec.parse(
                        "d.yaml",
                        "name: d\nvms: [{name: own, " + fields + "}]",
                        Map.of(),
                        DeployOverrides.NONE.withNetwork(network))
                .vms()
                .get(0);
        return ResolvedSpec.builder()
                .name(vm.name())
                .boot(vm.boot())
                .extras(vm.extras())
                .hypervisor(vm.hypervisor())
                .workload(vm.workload())
                .networks(vm.networks().stream()
                        .map(nic -> new ResolvedSpec.Nic(
                                nic.bridge(), nic.mac(), nic.mtu(), 0, nic.ports(), null, nic.cluster()))
                        .toList())
                .build();
    }

    private static void assertRefused(Caller caller, ResolvedSpec vm, String reason) {
        assertForbidden(() -> SpecRights.require(caller, vm), reason);
    }

    @Test
    void eachHostNameNeedsAGrantForItsDomain() {
        Caller caller = operator("own", new Grants(null, null, null, null, false, false, List.of("a.example")));
        Function<String, VmEntry> routed = host -> VmEntry.builder()
                .spec(vm("", null))
                .rules(RunPolicy.builder()
                        .http(List.of(new HttpRoute(List.of("a.example", host), "/", 80)))
                        .build())
                .build();

        SpecRights.require(caller, routed.apply("x.y.a.example"));
        SpecRights.require(Caller.ADMINISTRATOR, routed.apply("b.example"));
        for (String foreign : List.of("b.example", "aa.example", "a.example.org")) {
            assertForbidden(() -> SpecRights.require(caller, routed.apply(foreign)), foreign + " (--allow-domain)");
            assertForbidden(() -> SpecRights.requireControl(caller, routed.apply(foreign)), "--allow-domain");
        }
    }

    @Test
    void everyFieldAndDeviceIsClassified() {
        List<String> listed = List.of(String.join(" ", HARMLESS, HARMLESS_RECORDS, RESOLVED, REACHING)
                .strip()
                .split("\\s+"));
        Set<String> fields = RecordFields.of(vm("", null)).keySet();
        BiPredicate<String, String> names =
                (entry, field) -> entry.endsWith(".") ? field.startsWith(entry) : field.equals(entry);

        assertEquals(
                List.of(),
                fields.stream()
                        .filter(field -> listed.stream().noneMatch(entry -> names.test(entry, field)))
                        .toList());
        assertEquals(
                List.of(),
                listed.stream()
                        .filter(entry -> fields.stream().noneMatch(field -> names.test(entry, field)))
                        .toList());
        assertEquals(
                "rng, vsock, balloon, cd and console", DeviceKinds.names(), "of these, only vsock reaches the host");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            kernel: /srv                                    | --allow-dir
            kernel: /srv, initrd: /srv                      | --allow-dir
            image: a, secrets: {key: /srv}                  | --allow-dir
            image: a, volumes: [{folder: /srv, path: /a}]   | --allow-dir
            networks: [{type: nat}]                         | --allow-nat
            networks: [{type: bridged, bridge: br0}]        | --allow-bridge
            ports: ["8099:80"]                              | --allow-ports
            networks: [{type: cluster, name: own}], ports: ["8000:80"] | --allow-ports
            image: a, runtime: container                    | --allow-containers
            """)
    void whatReachesAHostNeedsItsGrant(String fields, String option) {
        assertRefused(operator("", Grants.NONE), vm(fields, null), option);
        SpecRights.require(operator("own", ALL), vm(fields, null));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            vsock: true                                         | only for administrators
            image: a, volumes: [{folder: /srv/link, path: /a}]  | /srv/link
            kernel: /srv, initrd: /etc/shadow                   | /etc/shadow
            kernel: /srv, modules: [{path: /etc/shadow}]        | /etc/shadow
            networks: [{type: bridged, bridge: br1}]            | br1
            ports: ["8099-8100:80-81"]                          | port 8100
            image: a, volumes: [{name: other, path: /a}]        | volume other
            image: a, env: {A: {secret: other}}                 | secret other
            networks: [{type: cluster, name: other}]            | network other
            """)
    void grantsAndPrefixesReachNoFurther(String fields, String reason) {
        assertRefused(operator("own", ALL), vm(fields, null), reason);
        SpecRights.require(Caller.ADMINISTRATOR, vm(fields, null));
    }

    @Test
    void withoutNatTheDefaultIsAClusterNetwork() {
        Caller caller = operator("own", new Grants(null, null, List.of("80"), null, false, false, null));
        for (String fields : List.of("networks: [{}]", "ports: ['80:80']", "networks: [{ports: ['80:80']}]")) {
            ResolvedSpec vm = vm(fields, caller.defaultNetwork());
            SpecRights.require(caller, vm);
            SpecRights.requireControl(caller, vm);
            assertEquals(
                    List.of("own-default"), vm.clusterInterface().orElseThrow().networks());
        }
        assertRefused(caller, vm("networks: [{type: nat}]", caller.defaultNetwork()), "--allow-nat");
    }

    @Test
    void aVmThatReachesItsHostCanBeChangedButNotEntered() {
        ResolvedSpec nat = vm("networks: [{type: nat}]", null);
        Caller caller = operator("", Grants.NONE);

        SpecRights.requireChange(caller, nat, vm("networks: [{type: nat}], rng: true", null));
        assertThrows(
                ClusterException.class,
                () -> SpecRights.requireChange(caller, nat, vm("networks: [{type: nat}], vsock: true", null)));
        assertThrows(ClusterException.class, () -> SpecRights.requireControl(caller, nat));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            image: a, volumes: [{name: other, path: /a}]      | volume other  | false
            image: a, env: {A: {secret: other}}               | secret other  | false
            image: a, volumes: [{folder: /etc, path: /a}]     | --allow-dir   | false
            networks: [{type: cluster, name: other}]          | network other | true
            """)
    void aVmWithForeignObjectsCannotBeEnteredAndItsDataCannotBeCopied(String fields, String reason, boolean copyable) {
        Caller caller = operator("own", ALL);
        ResolvedSpec vm = vm(fields, null);
        ClusterState state = stateOf(vm);

        assertForbidden(() -> SpecRights.requireControl(caller, vm), reason);
        assertEquals("", WorkerGroups.of(vm, List.of(token(Role.OPERATOR, "own", ALL))));
        for (Executable copy : List.<Executable>of(
                admit(caller, state, Snapshots.CLONE, new Snapshots.Clone("own", List.of("own-2"), null, null, null)),
                admit(caller, state, Snapshots.CLONE, new Snapshots.Clone("saved", List.of("own-2"), null, null, null)),
                admit(caller, state, Snapshots.RESTORE, new Snapshots.Restore("saved", false)),
                admit(caller, state, Snapshots.DIFF, new Snapshots.Compared(null)),
                admit(caller, state, Snapshots.DIFF, new Snapshots.Compared("saved")),
                admit(caller, state, Images.COMMIT, new Images.Commit("own-image", null, false)),
                admit(caller, state, Images.SAVE_BASE, new Images.Save("own-base", "own", "ready")),
                () -> SpecRights.requireSource(caller, state, "saved"))) {
            if (copyable) {
                assertDoesNotThrow(copy);
            } else {
                assertForbidden(copy, reason);
            }
        }
        assertDoesNotThrow(admit(caller, state, Snapshots.REMOVE, null));
        SpecRights.requireSource(caller, state, "own-imported");
        SpecRights.requireSource(Caller.ADMINISTRATOR, state, "saved");
    }

    @Test
    void aBaseWithAForeignSecretCannotBeCopied() {
        ClusterState state = stateOf(vm("image: a, env: {A: {secret: other}}", null));

        assertForbidden(() -> SpecRights.requireSource(operator("own", ALL), state, "own-base"), "secret other");
        SpecRights.requireSource(operator("o", ALL), state, "own-base");
    }

    private static ClusterState stateOf(ResolvedSpec vm) {
        SnapshotEntry.Builder snapshot = SnapshotEntry.builder().spec(vm).made("");
        List<Op> ops = List.of(
                Kind.VMS.put(vm.name(), VmEntry.builder().spec(vm).build()),
                Kind.BASES.put("own-base", BaseEntry.of(vm)),
                Kind.SNAPSHOTS.put("saved", snapshot.build()),
                Kind.SNAPSHOTS.put(
                        "own-imported",
                        snapshot.marks(Set.of(SnapshotEntry.IMPORTED)).build()));
        return ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("t", List.of(), ops)).state());
    }

    private static <Q> Executable admit(Caller caller, ClusterState state, Operation<Q, ?> operation, Q body) {
        Call<Q> call = new Call<>(body, Map.of("vm", List.of("own"), "snapshot", List.of("saved")), null, caller);
        return () -> new RequestRights(null).admitted(operation, call, state);
    }

    private static void assertForbidden(Executable request, String reason) {
        String message = assertThrows(ClusterException.class, request, reason).getMessage();
        assertTrue(message.contains(reason), message);
    }

    @Test
    void vmsShareAWorkerOnlyIfTheSameOperatorsMayActInThem() {
        List<TokenEntry> tokens = List.of(
                token(Role.OPERATOR, "shop", Grants.NONE),
                token(Role.OPERATOR, "shop", ALL),
                token(Role.OPERATOR, "shop-db", Grants.NONE),
                token(Role.OPERATOR, "blog", Grants.NONE),
                token(Role.VIEWER, "wiki", Grants.NONE));
        ResolvedSpec plain = vm("networks: []", null);
        List<ResolvedSpec> vms = List.of(
                plain.named("shop-1"),
                vm("networks: [{type: nat}]", null).named("shop-2"),
                plain.named("shop-db"),
                plain.named("blog-1"),
                plain.named("mail"));
        assertEquals(
                vms.size(),
                vms.stream().map(vm -> WorkerGroups.of(vm, tokens)).distinct().count());
        assertEquals(WorkerGroups.of(vms.get(0), tokens), WorkerGroups.of(plain.named("shop-3"), tokens));
        assertEquals("", WorkerGroups.of(plain.named("wiki"), tokens));
    }

    private static TokenEntry token(Role role, String prefix, Grants grants) {
        return new TokenEntry("", role, prefix, grants, "", "", null);
    }
}
