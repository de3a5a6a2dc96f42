package dev.stardust.scheduler.actor;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.ImageHosts;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;

/** What a deployment asks of the registry and of the hosts. The same picture gives the same plan, apart from the ids of new VMs. */
public final class DeploymentPlan {
    /** The epoch of a VM's first placement. */
    private static final long FIRST_EPOCH = 1;

    /** The wire version from which on a host makes something else of a VM that it has. */
    private static final int CHANGES_VMS = 2;

    /** So many files of a deployment are kept. */
    private static final int REVISIONS = 10;

    private static final int ID_DIGITS = 12;

    /** The word for a change of whether a VM fails over, which takes another kind of worker. */
    static final String RESTART = "restart";

    /**
     * What becomes of one VM.
     *
     * @param entry what the registry is to say of it
     * @param before what the registry says of it, null for a new one
     * @param place where it is, or will be
     */
    record Step(VmChange change, VmEntry entry, VmEntry before, Placement place) {
        String vm() {
            return change.vm();
        }

        /** The spec without the id of a new VM, which differs each time that the VM is planned. */
        private ResolvedSpec repeatableSpec() {
            return before == null ? entry.spec().withId(null) : entry.spec();
        }

        private boolean rewrites() {
            return before != null && !Kind.VMS.write(before).equals(Kind.VMS.write(entry));
        }

        /** Writes down what it was before, if it is still where it was. */
        Change<Boolean> takeBack(Picture now) {
            boolean there = place.equals(now.placements().get(vm()));
            return new Change<>(
                    List.of(now.unchanged(Kind.PLACEMENTS, vm())), there ? writing(before) : List.of(), there);
        }

        /** Writes down what it is to be, if it is still there. */
        Change<Boolean> putForward(Picture now) {
            boolean there = now.placements().containsKey(vm());
            return new Change<>(
                    List.of(now.unchanged(Kind.PLACEMENTS, vm())), there ? writing(entry) : List.of(), there);
        }

        /** A guard holds only for the worker that it was written for. */
        private List<Op> writing(VmEntry next) {
            return before != null && before.failsOver() != entry.failsOver()
                    ? List.of(Kind.VMS.put(vm(), next), Kind.GUARDS.delete(vm()))
                    : List.of(Kind.VMS.put(vm(), next));
        }
    }

    private final Picture picture;
    private final String deployment;
    private final DeployOptions options;
    private final VolumePlan volumes;
    private final List<Step> steps = new ArrayList<>();

    private DeploymentPlan(Picture picture, String deployment, List<VmEntry> wanted, DeployOptions options) {
        this.picture = picture;
        this.deployment = deployment;
        this.options = options;
        this.volumes = new VolumePlan(picture, wanted, options.back());
    }

    /**
     * Plans all VMs of a deployment or none.
     *
     * @param deployment its name, empty for a VM that is run alone
     * @throws ClusterException CONFLICT when a name is taken, a VM is being moved, or a volume has another size, REFUSED
     *     when a VM fits nowhere, USAGE when the options name a VM that is not there
     */
    public static DeploymentPlan of(Picture picture, String deployment, List<VmEntry> wanted, DeployOptions options) {
        DeploymentPlan plan = new DeploymentPlan(picture, deployment, wanted, options);
        plan.requireKnown(options.freshDisks());
        List<Step> unplaced = plan.volumes.vms().stream()
                .map(plan::identified)
                .map(plan::step)
                .toList();
        plan.place(unplaced);
        plan.addGone();
        plan.requireQuota();
        if (options.update() != null || wanted.stream().anyMatch(DeploymentPlan::isLookedAfter)) {
            picture.requireUpgraded();
        }
        if (options.plan() != null && !options.plan().equals(plan.id())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "the cluster has changed since plan " + options.plan() + " was made: plan again");
        }
        return plan;
    }

    private static boolean isLookedAfter(VmEntry vm) {
        return vm.rules() != null
                || vm.spec().extras().volumes().stream().anyMatch(volume -> volume.replicated() != null);
    }

    /** One that is over its quota already may stay so, and shrink. */
    private void requireQuota() {
        picture.find(Kind.QUOTAS, deployment).ifPresent(quota -> {
            List<VmEntry> had =
                    steps.stream().map(Step::before).filter(Objects::nonNull).toList();
            long mib = memoryMib(steps.stream().map(Step::entry).toList());
            if ((quota.vms() > 0 && steps.size() > Math.max(quota.vms(), had.size()))
                    || (quota.memoryMib() > 0 && mib > Math.max(quota.memoryMib(), memoryMib(had)))) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "deployment " + deployment + " would have " + steps.size() + " VMs with " + mib
                                + " MiB, those at rest included, which is over its quota: see 'stardust deployment quota "
                                + deployment + "'");
            }
        });
    }

    private static long memoryMib(List<VmEntry> vms) {
        return vms.stream().mapToLong(vm -> vm.spec().memoryMib()).sum();
    }

    /** Names what is done: the same for plans of one file that do the same to the same VMs. */
    public String id() {
        String told = steps.stream()
                .map(step -> Json.write(List.of(
                        step.change(), step.repeatableSpec(), step.entry().ruled())))
                .collect(Collectors.joining());
        Revision file = options.revision();
        String asked = file == null ? "" : Json.write(Arrays.asList(file.packed(), file.prune(), file.freshDisks()));
        return Sha256.of(deployment + told + asked).substring(0, ID_DIGITS);
    }

    /** How its VMs are changed; null for all at once. */
    Update update() {
        return options.update();
    }

    private void requireKnown(Set<String> freshDisks) {
        Set<String> unknown = new TreeSet<>(freshDisks);
        volumes.vms().forEach(vm -> unknown.remove(vm.spec().name()));
        if (!unknown.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "a fresh disk is asked for " + String.join(", ", unknown) + ", which the file does not have");
        }
    }

    /** An existing VM keeps its id. A new VM gets none while older nodes run, because they would drop it. */
    private VmEntry identified(VmEntry wanted) {
        VmEntry before = picture.vms().get(wanted.spec().name());
        String id = null;
        if (before != null) {
            id = before.spec().id();
        } else if (picture.allHaveLevel(HostEntry.IDENTITY_LEVEL)) {
            id = UUID.randomUUID().toString().replace("-", "");
        }
        return wanted.with(wanted.spec().withId(id));
    }

    /** What is to be done for a VM of the file; a new one has no place yet. */
    private Step step(VmEntry wanted) {
        String name = wanted.spec().name();
        VmEntry before = picture.vms().get(name);
        Placement place = picture.placements().get(name);
        if (before == null) {
            requireNewVolumes(wanted);
            return new Step(VmChange.of(name, "", VmChange.Kind.NEW), wanted, null, null);
        }
        boolean ours =
                options.back() || (!deployment.isEmpty() && before.deployment().equals(deployment));
        if (!ours || place == null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "there is a VM " + name + " already"
                            + (before.deployment().isEmpty() ? "" : ", of the deployment " + before.deployment())
                            + ": remove it by 'stardust rm " + name + "' or choose another name");
        }
        if (!options.scaled().isEmpty()) {
            return new Step(
                    VmChange.of(name, place.host(), options.reaches(name) ? VmChange.Kind.SAME : VmChange.Kind.GONE),
                    before,
                    before,
                    place);
        }
        requireItsFolders(wanted, before, place);
        boolean older = SpecChange.hasOtherImages(before, wanted.spec());
        // What went back to a snapshot has other disks than its image's, and keeps them.
        boolean renewed = options.update() != null
                && options.update().freshDisks()
                && SpecChange.hasOtherImages(before.asMade().spec(), wanted.spec());
        if (renewed || options.freshDisks().contains(name)) {
            VmEntry fresh = options.back() ? wanted : keepingVolumes(wanted);
            requireOwnVolumes(fresh, before);
            return changed(before, fresh, place, SpecChange.differences(before.spec(), fresh.spec()), true, false);
        }
        if (wanted.asked() != null && wanted.asked().equals(before.asked())) {
            return same(
                    before,
                    before.labelled(wanted.labels())
                            .scheduled(wanted.snapshots())
                            .under(wanted.rules()),
                    place,
                    older);
        }
        if (SpecChange.hidesWrites(before.spec(), wanted.spec())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "a disk of VM " + name + " is to be read-only, which would hide what the VM wrote to it: leave it"
                            + " writable, or begin with the image's again by '--fresh-disk " + name + "'");
        }
        boolean sameCommand = wanted.command() != null && wanted.command().equals(before.command());
        VmEntry kept = wanted.with(SpecChange.keepingDisks(before.spec(), wanted.spec(), sameCommand));
        List<String> differences = SpecChange.differences(before.spec(), kept.spec());
        return differences.isEmpty()
                ? same(before, kept.at(before.at()), place, older)
                : changed(before, kept, place, differences, false, older);
    }

    /** Saved memory goes on only over volumes of its moment. */
    private void requireNewVolumes(VmEntry wanted) {
        for (VolumeMount volume : wanted.spec().extras().volumes()) {
            if (overwrites(volume)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "VM " + wanted.spec().name() + " would begin with a volume " + volume.name()
                                + " of its own, and there is one already: choose another name for the VM, or remove that by"
                                + " 'stardust volume rm " + volume.name() + "'");
            }
        }
    }

    /** A fresh disk leaves volumes as they are; a snapshot's memory fits them no more, so the VM boots. */
    private VmEntry keepingVolumes(VmEntry wanted) {
        List<VolumeMount> all = wanted.spec().extras().volumes();
        List<VolumeMount> kept = all.stream()
                .map(volume -> overwrites(volume) ? volume.now(null) : volume)
                .toList();
        return kept.equals(all) ? wanted : wanted.with(wanted.spec().booting().withVolumes(kept));
    }

    /** Only what a VM writes to is kept before it goes back; and a snapshot from a file may name any volume. */
    private void requireOwnVolumes(VmEntry wanted, VmEntry before) {
        for (VolumeMount volume : wanted.spec().extras().volumes()) {
            boolean own = before.spec().extras().volumes().stream()
                    .anyMatch(has -> has.name().equals(volume.name()) && !has.readOnly());
            if (!own && overwrites(volume)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "VM " + wanted.spec().name() + " would overwrite the volume " + volume.name()
                                + ", which it does not write to now: start a copy by 'stardust clone SNAPSHOT' instead");
            }
        }
    }

    private boolean overwrites(VolumeMount volume) {
        return volume.content() != null
                && !volume.readOnly()
                && picture.volumes().containsKey(volume.name());
    }

    /** A folder is that of the host that was meant; a VM stays on its own. */
    private void requireItsFolders(VmEntry wanted, VmEntry before, Placement place) {
        var folders = wanted.spec().extras().folders();
        String host = picture.hostName(place.host());
        if (!folders.isEmpty()
                && !folders.equals(before.spec().extras().folders())
                && !wanted.host().equals(host)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + wanted.spec().name() + " is on " + host + ", and the folders that it is to have are on "
                            + wanted.host() + ": deploy by the node on " + host + ", or remove the VM first");
        }
    }

    private Step same(VmEntry before, VmEntry entry, Placement place, boolean older) {
        if (before.failsOver() != entry.failsOver()) {
            return changed(before, entry, place, List.of(RESTART), false, older);
        }
        VmChange none = new VmChange(entry.spec().name(), place.host(), VmChange.Kind.SAME, List.of(), false, older);
        return new Step(none, entry, before, place);
    }

    private Step changed(
            VmEntry before,
            VmEntry entry,
            Placement place,
            List<String> differences,
            boolean freshDisk,
            boolean older) {
        String name = entry.spec().name();
        boolean boots = before.spec().linux() != null || before.spec().boot().kernel() != null;
        if (before.spec().base() != null && !boots && !freshDisk) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + name
                            + " was started from the memory of a base, which fits nothing but what it was made of ("
                            + String.join(", ", differences)
                            + " would change): give it a fresh disk by '--fresh-disk " + name + "'");
        }
        if (picture.goingTo(name).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "VM " + name + " is being moved: deploy again once that is over");
        }
        HostEntry host = picture.hosts().get(place.host());
        if (host != null && host.speaks() < CHANGES_VMS) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + name + " would change (" + String.join(", ", differences) + "), which host " + host.name()
                            + " cannot do: it runs an older Stardust; upgrade that host first");
        }
        return new Step(
                new VmChange(name, place.host(), VmChange.Kind.RESTART, differences, freshDisk, older),
                entry,
                before,
                place);
    }

    /** VMs that are restarted stay where they are, and grow first; new ones go where there is room left. */
    private void place(List<Step> unplaced) {
        List<Demand> demands = new ArrayList<>();
        ImageHosts holders = new ImageHosts(picture);
        for (VmChange.Kind kind : List.of(VmChange.Kind.RESTART, VmChange.Kind.NEW)) {
            unplaced.stream()
                    .filter(step -> step.change().kind() == kind)
                    .sorted(Comparator.comparing(step -> step.entry().ruled().with() != null))
                    .forEach(step -> demands.add(demand(step, holders)));
        }
        List<Decision> decisions = Placer.place(HostView.of(picture), demands);
        String refusals = decisions.stream()
                .filter(Decision.Refused.class::isInstance)
                .map(d -> ((Decision.Refused) d).message())
                .collect(Collectors.joining("\n"));
        if (!refusals.isEmpty()) {
            throw new ClusterException(ErrorCode.REFUSED, refusals);
        }
        Map<String, String> hosts = new TreeMap<>();
        for (Decision decision : decisions) {
            Decision.Placed placed = (Decision.Placed) decision;
            hosts.put(placed.demand().vm(), placed.hostId());
        }
        for (Step step : unplaced) {
            steps.add(step.before() == null ? placed(step, hosts.get(step.vm())) : step);
        }
    }

    private static Step placed(Step step, String host) {
        return new Step(
                VmChange.of(step.vm(), host, VmChange.Kind.NEW), step.entry(), null, new Placement(host, FIRST_EPOCH));
    }

    private Demand demand(Step step, ImageHosts holders) {
        VmEntry vm = step.entry();
        Set<String> itsVolumes =
                vm.spec().extras().volumes().stream().map(VolumeMount::name).collect(Collectors.toSet());
        if (step.before() == null) {
            return Demand.of(picture, vm, vm.spec().needs())
                    .bound(vm.host(), itsVolumes)
                    .liking(holders.of(vm));
        }
        return new Demand(
                step.vm(),
                host -> picture.costMib(vm, host) - picture.costMib(step.before(), host),
                picture.hostName(step.place().host()),
                vm.spec().needs(),
                vm.group().equals(step.before().group()) ? "" : vm.group(),
                itsVolumes,
                Rules.NONE,
                Map.of(),
                Set.of(),
                host -> picture.unfit(vm, host));
    }

    private void addGone() {
        Set<String> there = steps.stream().map(Step::vm).collect(Collectors.toSet());
        picture.vms().forEach((name, entry) -> {
            VmChange.Kind kind = options.prune() && options.reaches(name) ? VmChange.Kind.STOP : VmChange.Kind.GONE;
            Placement place = picture.placements().get(name);
            boolean ours = !deployment.isEmpty() && entry.deployment().equals(deployment);
            if (ours && place != null && !there.contains(name)) {
                steps.add(new Step(VmChange.of(name, place.host(), kind), entry, entry, place));
            }
        });
    }

    /** What becomes of each VM, for users. */
    public List<VmChange> changes() {
        return steps.stream().map(Step::change).toList();
    }

    List<Step> steps() {
        return steps;
    }

    /** What makes it so, in one transaction: only if no name was taken meanwhile, and no VM has moved. */
    Change<DeploymentPlan> change() {
        List<Compare> when = new ArrayList<>();
        List<Op> then = new ArrayList<>();
        for (Step step : steps) {
            if (step.before() == null) {
                when.add(new Compare.Absent(Kind.VMS.key(step.vm())));
                then.add(Kind.PLACEMENTS.put(step.vm(), step.place()));
            } else if (step.rewrites() && !waitsItsTurn(step)) {
                when.add(picture.unchanged(Kind.PLACEMENTS, step.vm()));
            } else {
                continue;
            }
            then.addAll(step.writing(step.entry()));
        }
        // A volume that is made stays, also when the VMs are taken back.
        volumes.used(i -> steps.get(i).place().host()).forEach((name, volume) -> {
            when.add(picture.unchanged(Kind.VOLUMES, name));
            then.add(Kind.VOLUMES.put(name, volume));
        });
        if (!deployment.isEmpty()) {
            then.add(
                    Kind.DEPLOYMENTS.put(deployment, "{\"vms\":" + volumes.vms().size() + "}"));
        }
        revision().ifPresent(number -> then.addAll(keeping(number, options.revision())));
        return new Change<>(when, then, this);
    }

    private List<Op> keeping(int number, Revision file) {
        List<Op> ops = new ArrayList<>(List.of(Kind.REVISIONS.put(Revision.name(deployment, number), file)));
        Revision.all(picture, deployment)
                .headMap(number - REVISIONS, true)
                .keySet()
                .forEach(old -> ops.add(Kind.REVISIONS.delete(Revision.name(deployment, old))));
        return ops;
    }

    /** An update may halt, or end with its leader: what it has not reached is written down as it is. */
    boolean waitsItsTurn(Step step) {
        return options.update() != null && step.change().kind() == VmChange.Kind.RESTART;
    }

    /** The number that its file gets; none if that is the last one again. */
    private Optional<Integer> revision() {
        Revision file = options.revision();
        if (file == null) {
            return Optional.empty();
        }
        Map.Entry<Integer, Revision> last = Revision.all(picture, deployment).lastEntry();
        boolean again = last != null
                && Arrays.equals(last.getValue().packed(), file.packed())
                && last.getValue().counts().equals(file.counts());
        return again ? Optional.empty() : Optional.of(last == null ? 1 : last.getKey() + 1);
    }

    /** What takes the new VMs back, after one of them could not be started. */
    Change<DeploymentPlan> undo() {
        List<Op> gone = new ArrayList<>();
        for (Step step : steps) {
            if (step.before() == null) {
                gone.add(Kind.VMS.delete(step.vm()));
                gone.add(Kind.PLACEMENTS.delete(step.vm()));
                gone.add(Kind.GUARDS.delete(step.vm()));
            }
        }
        if (!deployment.isEmpty() && steps.stream().allMatch(step -> step.before() == null)) {
            gone.add(Kind.DEPLOYMENTS.delete(deployment));
        } else {
            picture.find(Kind.DEPLOYMENTS, deployment)
                    .ifPresent(size -> gone.add(Kind.DEPLOYMENTS.put(deployment, size)));
        }
        revision().ifPresent(number -> gone.add(Kind.REVISIONS.delete(Revision.name(deployment, number))));
        return new Change<>(List.of(), gone, this);
    }

    /** The same after an update, which stays in the history: with the file of before, since the last file is always the one in force. */
    Change<DeploymentPlan> rollBack(String why) {
        List<Op> ops = new ArrayList<>(undo().then());
        Map.Entry<Integer, Revision> last = Revision.all(picture, deployment).lastEntry();
        if (last != null && options.revision() != null) {
            Revision good = last.getValue();
            String note = options.revision().note() + ", rolled back to " + last.getKey() + ": " + why;
            ops.addAll(keeping(
                    last.getKey() + 1,
                    new Revision(
                            good.file(),
                            good.packed(),
                            good.counts(),
                            options.revision().made(),
                            note,
                            good.prune(),
                            Set.of())));
        }
        return new Change<>(List.of(), ops, this);
    }

    /** Those that were there and of which something else was written down. */
    List<Step> rewritten() {
        return steps.stream().filter(Step::rewrites).toList();
    }
}
