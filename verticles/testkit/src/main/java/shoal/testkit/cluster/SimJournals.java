package shoal.testkit.cluster;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import shoal.codec.wire.Frame;
import shoal.codec.wire.JournalFrame;
import shoal.core.failover.LeaderElection;
import shoal.core.failover.Liveness;
import shoal.core.serving.CoordinatorInput;
import shoal.core.serving.EngineInput;
import shoal.testkit.cluster.SimStreams.End;

/** Carries the journal between simulated coordinators, and watches the leader. */
final class SimJournals implements SimHeartbeat.Listener {
    final Map<SimHost, SimHeartbeat> watched = new LinkedHashMap<>();

    private final SimHost host;
    private final SimModel model;
    private final SimCoordinator coordinator;
    private final Map<SimHost, End> asked = new HashMap<>();
    private final Map<SimHost, End> followers = new LinkedHashMap<>();
    private final Map<SimHost, StandbyCopy> copies = new HashMap<>();

    SimJournals(SimHost host, SimCoordinator coordinator) {
        this.host = host;
        this.coordinator = coordinator;
        model = coordinator.model;
    }

    void look() {
        for (SimHost other : model.coordinatorsKnownTo(host)) {
            if (other != host && !asked.containsKey(other)) {
                End stream = model.open(host, other).onClose(() -> {
                    asked.remove(other);
                    if (other.id.equals(coordinator.state.succession().leader())) {
                        elect(new LeaderElection.Input.Broken());
                    }
                });
                asked.put(other, stream);
                stream.send(far -> {
                    if (model.coordinator(other) instanceof SimCoordinator there) {
                        there.journals.admit(host, far);
                    } else {
                        far.close();
                    }
                });
            }
        }
    }

    private void admit(SimHost follower, End stream) {
        if (!coordinator.state.succession().isWorking()) {
            refuse(follower, stream);
            return;
        }
        drop(follower);
        followers.put(follower, stream.onClose(() -> {
            followers.remove(follower);
            coordinator.feed(new EngineInput.FollowerLeft(follower.id));
        }));
        copies.put(follower, new StandbyCopy());
        coordinator.feed(new EngineInput.FollowerCame(follower.id));
    }

    private void refuse(SimHost follower, End stream) {
        stream.send(_ -> model.at(follower, there -> {
            there.journals.unfollow(host);
            there.journals.elect(new LeaderElection.Input.StandsBy(host.id));
        }));
        stream.close();
    }

    void replicate(SimHost follower, Frame frame) {
        if (followers.get(follower) instanceof End stream) {
            copyOf(follower).sent(frame);
            stream.send(_ -> model.at(follower, there -> there.journals.heard(host, frame)));
        }
    }

    private StandbyCopy copyOf(SimHost follower) {
        return Objects.requireNonNull(copies.get(follower));
    }

    /** A client is about to get this token of an answer that it may fetch elsewhere. */
    void requireCopies(String answer, int index, int token) {
        for (SimHost follower : followers.keySet()) {
            if (copyOf(follower).lacks(answer, index, token)) {
                throw new Violation("token " + index + " of " + answer + " is told before " + follower + " has it");
            }
        }
    }

    /** The leader finds a standby too slow. */
    void giveUpOn(SimHost follower) {
        Violation.unless(
                !followers.containsKey(follower) || copyOf(follower).owesAcknowledgements(),
                follower + " is dropped, though it has acknowledged all");
        Violation.unless(coordinator.hasListeners(), follower + " is dropped, though no client waits for it");
        drop(follower);
    }

    private void heard(SimHost leader, Frame frame) {
        if (frame instanceof JournalFrame.JournalOpened) {
            if (watched.get(leader) instanceof SimHeartbeat watch && watch.isLost()) {
                watch.stop();
                watched.remove(leader);
            }
            watched.computeIfAbsent(leader, _ -> new SimHeartbeat(model, host, leader, Liveness.Bounds.PATIENT, this));
        }
        coordinator.feed(new CoordinatorInput.JournalFrame(leader.id, frame));
    }

    void follow(SimHost leader) {
        coordinator.tell("follows " + leader);
        List.copyOf(watched.entrySet()).forEach(each -> each.getValue().watchClosely(each.getKey() == leader));
    }

    void acknowledge(SimHost leader) {
        if (asked.get(leader) instanceof End stream) {
            stream.send(_ -> model.at(leader, there -> {
                there.journals.copyOf(host).acknowledged();
                there.feed(new EngineInput.FollowerHeard(host.id, 1));
            }));
        }
    }

    void unfollow(SimHost leader) {
        if (asked.remove(leader) instanceof End stream) {
            stream.close();
        }
    }

    private void drop(SimHost follower) {
        if (followers.remove(follower) instanceof End stream) {
            stream.close();
        }
    }

    void steppedDown() {
        followers.forEach(this::refuse);
        followers.clear();
    }

    void stop() {
        watched.values().forEach(SimHeartbeat::stop);
        asked.values().forEach(End::close);
        followers.values().forEach(End::close);
    }

    private void elect(LeaderElection.Input news) {
        coordinator.feed(new CoordinatorInput.Election(news));
    }

    @Override
    public void lost(SimHost other, boolean ended, String why) {
        elect(ended ? new LeaderElection.Input.Ended(other.id) : new LeaderElection.Input.Lost(other.id));
    }

    @Override
    public void back(SimHost other) {
        look();
    }
}
