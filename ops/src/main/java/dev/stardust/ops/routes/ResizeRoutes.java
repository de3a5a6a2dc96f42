package dev.stardust.ops.routes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.LargerDisks;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Resizes.Attachment;
import dev.stardust.ops.resource.Resizes.Resized;
import dev.stardust.scheduler.actor.Resize;
import dev.stardust.vm.catalog.DeviceEdits;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResizeEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SizeEdits;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Handles the API requests that resize a VM or change its devices. It computes the new spec, and submits it to the
 * scheduler.
 */
final class ResizeRoutes {
    private static final int MAX_TIMEOUT_S = 3_600;

    private final Supplier<Member> node;
    private final LargerDisks disks;

    ResizeRoutes(Supplier<Member> node) {
        this.node = node;
        disks = new LargerDisks(node);
    }

    void addTo(Routes routes) {
        routes.on(Resizes.UPDATE, call -> update(call.word("vm"), call.body()))
                .on(
                        Resizes.ADD_DEVICE,
                        call -> change(
                                call.word("vm"),
                                call.body().timeoutS(),
                                (picture, vm) -> vm.resized(withDevice(picture, vm.spec(), call.body()))))
                .on(Resizes.REMOVE_DEVICE, call -> remove(call.word("vm"), call.body()))
                .on(Resizes.ATTACHMENTS, call -> node.get()
                        .catalog()
                        .shown()
                        .thenApplyAsync(
                                picture -> {
                                    picture.placed(call.word("vm"));
                                    return attachments(
                                                    picture,
                                                    picture.vms()
                                                            .get(call.word("vm"))
                                                            .spec(),
                                                    disks::sizeBytes)
                                            .toArray(Attachment[]::new);
                                },
                                node.get().blocking()));
    }

    private CompletionStage<Resized> update(String name, Resizes.Size size) {
        if (size.socket() != null && size.cpus() == null) {
            throw usage("--socket needs the new total of vCPUs: add --cpus");
        }
        if (size.numaNode() != null && size.memory() == null) {
            throw usage("--numa-node needs the new total of memory: add --memory");
        }
        ObjectNode fields = Api.JSON.valueToTree(size);
        fields.remove(List.of("socket", "numaNode", "timeoutS"));
        if (fields.isEmpty()) {
            throw usage("nothing to update: specify --cpus, --memory, --disk-size, --max-cpus or --max-memory");
        }
        return change(name, size.timeoutS(), (picture, vm) -> {
            fields.putIfAbsent("cpus", fields.numberNode(vm.spec().cpus().count()));
            fields.putIfAbsent("memory", fields.textNode(vm.spec().memoryMib() + "MiB"));
            VmSpec asked = parse(fields.put("image", "root"));
            Shape limits = asked.extras().shape();
            ResolvedSpec next = SizeEdits.withCpus(vm.spec(), asked.cpus().count(), size.socket());
            next = SizeEdits.withMemory(next, asked.memoryMib(), size.numaNode());
            next = SizeEdits.withLimits(next, limits.maxCpus(), limits.maxMemoryMib());
            Integer diskMib = asked.disks().get(0).sizeMib();
            return diskMib == null ? vm.resized(next) : withRootDisk(vm.resized(next), diskMib);
        });
    }

    private VmEntry withRootDisk(VmEntry vm, int sizeMib) {
        String cannot = "cannot resize the root disk of VM " + vm.spec().name() + ": ";
        if (vm.spec().disks().isEmpty() || vm.spec().disks().get(0).readOnly()) {
            throw new ClusterException(
                    ErrorCode.REFUSED, cannot + "it has no writable root disk. Add a disk with 'stardust device add'");
        }
        long bytes = (long) sizeMib << 20;
        long hasBytes = disks.sizeBytes(vm.spec().disks().get(0).manifest());
        if (bytes < hasBytes) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    cannot + "a disk cannot shrink, because its data would be lost. Request more than "
                            + (hasBytes >> 20) + "MiB");
        }
        VmEntry next = vm.resized(grown(vm.spec(), bytes));
        return next.first() == null
                ? next
                : next.with(grown(next.first(), bytes)).restoredAs(next.spec());
    }

    private ResolvedSpec grown(ResolvedSpec vm, long bytes) {
        List<ResolvedSpec.Disk> all = new ArrayList<>(vm.disks());
        if (disks.sizeBytes(all.get(0).manifest()) >= bytes) {
            return vm;
        }
        all.set(0, all.get(0).savedAs(disks.larger(all.get(0).manifest(), bytes)));
        return SpecChange.withResourcesOf(vm, vm, all);
    }

    private ResolvedSpec withDevice(Picture picture, ResolvedSpec vm, Resizes.AddDevice request) {
        if (Stream.of(request.volume(), request.disk(), request.network())
                        .filter(ResizeRoutes::isSet)
                        .count()
                != (request.device() == null ? 1 : 0)) {
            throw usage("specify exactly one device: --volume, --disk or --network");
        }
        if (request.device() != null) {
            return DeviceEdits.attachDisk(vm, request.device());
        }
        if (isSet(request.network())) {
            return DeviceEdits.addNetwork(
                    vm, parseItem("networks", request.network()).networks().get(0));
        }
        if (isSet(request.volume())) {
            Extras mounts = parseItem("volumes", request.volume()).extras();
            return mounts.volumes().isEmpty()
                    ? DeviceEdits.addFolder(vm, mounts.folders().get(0))
                    : DeviceEdits.addVolume(vm, mounts.volumes().get(0));
        }
        if (request.disk() instanceof ObjectNode fields && fields.hasNonNull("size") && !fields.has("image")) {
            VmSpec.Disk blank = parseItem("disks", fields.deepCopy().put("image", "blank"))
                    .disks()
                    .get(0);
            return DeviceEdits.addDisk(
                    vm,
                    new ResolvedSpec.Disk(disks.blank((long) blank.sizeMib() << 20), blank.readOnly(), blank.limit()));
        }
        VmSpec.Disk disk = parseItem("disks", request.disk()).disks().get(0);
        return DeviceEdits.addDisk(vm, disk, picture.require(Kind.IMAGES, "image", disk.image()), disks);
    }

    private static boolean isSet(JsonNode field) {
        return field != null && !field.isNull();
    }

    private CompletionStage<Resized> remove(String name, Resizes.RemoveDevice request) {
        return change(
                name,
                request.timeoutS(),
                (picture, vm) -> vm.resized(DeviceEdits.remove(
                        vm.spec(), request.device(), Objects.requireNonNullElse(request.delete(), false))));
    }

    /** Validates values by the rules of a deployment file. */
    private static VmSpec parse(ObjectNode fields) {
        return DeploymentRoutes.parseOne(fields.put("name", "vm")).vms().get(0);
    }

    private static VmSpec parseItem(String list, JsonNode item) {
        ObjectNode fields = Api.JSON.createObjectNode();
        fields.putArray(list).add(item);
        return parse(fields);
    }

    /** @param edit returns the VM's new entry; it may block */
    private CompletionStage<Resized> change(String vm, Integer timeout, BiFunction<Picture, VmEntry, VmEntry> edit) {
        int timeoutS = Objects.requireNonNullElse(timeout, ResizeEntry.DEFAULT_TIMEOUT_S);
        if (timeoutS < 1 || timeoutS > MAX_TIMEOUT_S) {
            throw usage("the timeout must be from 1 to " + MAX_TIMEOUT_S + " seconds, not " + timeoutS);
        }
        Member member = node.get();
        return member.catalog()
                .current()
                .thenComposeAsync(
                        picture -> {
                            picture.requireAlive(vm);
                            picture.requireLevel(HostEntry.HOTPLUG_LEVEL);
                            VmEntry before = picture.vms().get(vm);
                            VmEntry wanted = edit.apply(picture, before);
                            ResolvedSpec next = wanted.spec();
                            return submit(member, before, wanted, timeoutS).thenApply(steps -> {
                                List<String> fields = SpecChange.resourceDifferences(before.spec(), next);
                                if (!fields.isEmpty()) {
                                    member.keepers()
                                            .events()
                                            .addForVm(
                                                    vm,
                                                    next.id(),
                                                    "changed " + String.join(", ", fields)
                                                            + (steps.isEmpty() ? "" : ": " + String.join("; ", steps)));
                                }
                                return new Resized(
                                        vm,
                                        next.cpus().count(),
                                        next.memoryMib(),
                                        added(picture, before.spec(), next),
                                        steps);
                            });
                        },
                        member.blocking());
    }

    /** Returns the steps that the host took. */
    private static CompletionStage<List<String>> submit(Member member, VmEntry before, VmEntry wanted, int timeoutS) {
        String vm = before.spec().name();
        AtomicReference<String> steps = new AtomicReference<>("");
        return member.leader()
                .decide("changing VM " + vm, replyTo -> Resize.of(before, wanted, timeoutS, replyTo))
                .thenCompose(decision -> member.leader()
                        .follow(
                                decision,
                                progress -> steps.set(progress.message()),
                                () -> member.catalog()
                                        .now()
                                        .find(Kind.RESIZES, vm)
                                        .filter(resize -> resize.id()
                                                .equals(decision.decided().id()))
                                        .isPresent(),
                                resumes -> "the leader went down during the change of VM " + vm
                                        + ". The next leader finishes the change: see 'stardust events " + vm + "'"))
                .thenApply(done -> steps.get().lines().toList());
    }

    private static String added(Picture picture, ResolvedSpec before, ResolvedSpec after) {
        List<Attachment> had = attachments(picture, before, manifest -> null);
        return attachments(picture, after, manifest -> null).stream()
                .filter(device -> device.attached() && !had.contains(device))
                .map(Attachment::name)
                .findFirst()
                .orElse(null);
    }

    private static List<Attachment> attachments(Picture picture, ResolvedSpec vm, Function<String, Long> diskBytes) {
        Shape shape = vm.extras().shape();
        List<Attachment> all = new ArrayList<>();
        for (ResolvedSpec.Disk disk : vm.disks()) {
            String name = Shape.disk(all.size());
            all.add(new Attachment(
                    name,
                    "disk",
                    shape.isAttached(name),
                    VmRoutes.image(picture, disk.origin()),
                    null,
                    diskBytes.apply(disk.manifest()),
                    disk.readOnly()));
        }
        for (int i = 0; i < vm.networks().size(); i++) {
            ResolvedSpec.Nic nic = vm.networks().get(i);
            String ports = nic.ports().stream()
                    .map(port -> " " + port.hostPort() + ":" + port.guestPort() + "/" + port.transport())
                    .collect(Collectors.joining());
            if (shape.isAttached(Shape.network(i))) {
                all.add(new Attachment(
                        Shape.network(i),
                        "network",
                        true,
                        nic.bridge() == null ? "nat" + ports : "bridge:" + nic.bridge(),
                        null,
                        null,
                        false));
            }
        }
        for (VolumeMount volume : vm.extras().volumes()) {
            long mib = picture.find(Kind.VOLUMES, volume.name())
                    .map(VolumeEntry::sizeMib)
                    .orElse(volume.sizeMib());
            all.add(new Attachment(volume.name(), "volume", true, null, volume.path(), mib << 20, volume.readOnly()));
        }
        for (FolderMount folder : vm.extras().folders()) {
            all.add(new Attachment(
                    folder.path(), "directory", true, folder.folder(), folder.path(), null, folder.readOnly()));
        }
        return all;
    }

    private static ClusterException usage(String message) {
        return new ClusterException(ErrorCode.USAGE, message);
    }
}
