use super::*;

/// The files in a data folder, with their contents.
type Data<'a> = &'a [(&'a str, &'a str)];

const OLD: Data<'_> = &[(IDENTITY_FILE, "key"), (STORE, "old")];
const NEW: Data<'_> = &[(IDENTITY_FILE, "key"), ("more/index", "7"), (STORE, "new")];

fn peer_with(data: Data<'_>) -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().expect("a directory");
    let folder = dir.path().join("peer1");
    write(&folder, data);
    (dir, folder)
}

fn write(folder: &Path, data: Data<'_>) {
    for (name, text) in data {
        let path = folder.join(DATA).join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a new directory");
        fs::write(path, text).expect("a writable directory");
    }
}

fn has(folder: &Path, data: Data<'_>) -> bool {
    let read = |name| fs::read_to_string(folder.join(DATA).join(name));
    data.iter().all(|(name, text)| read(name).is_ok_and(|it| it == *text))
}

fn sent_with(data: Data<'_>) -> (tempfile::TempDir, PathBuf) {
    let (dir, folder) = peer_with(data);
    send(&folder, "rack1", |_| Ok(())).expect("a writable directory");
    (dir, folder)
}

fn give_back(folder: &Path, data: Data<'_>) -> bool {
    let (_machine, there) = peer_with(data);
    assert!(has_data(&there), "the machine must keep {data:?}");
    let write = |file: &mut File| {
        pack(&there, Keep::All, file).map_err(|error| LocalnetError::io(&there, error))
    };
    take_back(folder, "rack1", Keep::All, write).expect("a writable directory")
}

#[test]
fn a_transfer_that_fails_leaves_the_files_where_they_were() {
    let (dir, folder) = peer_with(OLD);
    let fail = |_: &mut File| Err(LocalnetError::Interrupted);
    send(&folder, "rack1", fail).expect_err("the upload fails");
    assert!(away(dir.path()).expect("a readable directory").is_empty());
    assert!(has(&folder, OLD));

    send(&folder, "rack1", |_| Ok(())).expect("a writable directory");
    take_back(&folder, "rack1", Keep::All, fail).expect_err("the download fails");
    settle(&folder, "rack1").expect("nothing has returned");
    assert_eq!(away(dir.path()).expect("a readable directory")["rack1"], ["peer1"]);
    assert!(!has_data(&folder));

    assert!(give_back(&folder, NEW));
    settle(&folder, "rack1").expect("the archive is whole");
    assert!(has(&folder, NEW));
    assert_eq!(fs::read_dir(&folder).expect("a readable folder").count(), 1);
}

#[test]
fn whichever_files_a_machine_loses_the_key_and_a_store_remain() {
    for kept in 1..1 << NEW.len() {
        let left = NEW.iter().enumerate().filter(|(index, _)| kept & (1 << index) != 0);
        let left: Vec<_> = left.map(|(_, file)| *file).collect();
        let (dir, folder) = sent_with(OLD);
        let has_store = left.contains(&(STORE, "new"));
        let is_lost = !has_store && !left.contains(&(IDENTITY_FILE, "key"));
        assert_eq!(give_back(&folder, &left), !is_lost, "{left:?}");
        settle(&folder, "rack1").expect("the archive is whole");
        assert_eq!(is_held_by(&folder, "rack1"), is_lost, "{left:?}");
        if is_lost {
            continue;
        }
        assert!(has(&folder, &left) && has(&folder, &[(IDENTITY_FILE, "key")]), "{left:?}");
        assert_eq!(folder.join(store()).exists(), has_store, "{left:?}");
        let aside = set_aside(dir.path());
        assert_eq!(aside.len(), usize::from(!has_store), "{left:?}");
        assert!(aside.iter().all(|it| names_in(it).is_ok_and(|names| names.contains(&store()))));
    }
}

#[test]
fn a_peer_that_was_wiped_after_its_first_start_does_not_become_new_again() {
    let (dir, folder) = sent_with(&[(IDENTITY_FILE, "key"), ("identity.unused", "")]);
    assert!(give_back(&folder, &[(IDENTITY_FILE, "key")]));
    settle(&folder, "rack1").expect("the archive is whole");
    assert!(!folder.join("data/identity.unused").exists());
    assert!(set_aside(dir.path()).is_empty());
}

#[test]
fn a_configuration_is_no_data_and_a_peer_without_a_key_is_not_sent() {
    assert!(!has_data(&peer_with(&[(TOKEN_FILE, "secret")]).1));
    let (_dir, folder) = peer_with(&[(STORE, "old")]);
    let error = send(&folder, "rack1", |_| Ok(())).expect_err("it has no key");
    assert_eq!(error.code(), "key_format");
}

#[test]
fn an_archive_that_was_cut_short_replaces_nothing() {
    let (_dir, folder) = sent_with(OLD);
    assert!(give_back(&folder, NEW));
    let path = returned(&folder, "rack1");
    let whole = fs::read(&path).expect("the archive has returned");
    for length in (0..whole.len()).step_by(BLOCK_BYTES / 2) {
        fs::write(&path, &whole[..length]).expect("a writable file");
        settle(&folder, "rack1").expect_err("the archive is not whole");
        let names = fs::read_dir(&folder).expect("a readable folder");
        assert_eq!(names.count(), 2, "both archives stay at {length} bytes, and nothing else");
    }
}

#[test]
fn data_in_the_way_of_an_archive_is_moved_aside() {
    let (_dir, folder) = sent_with(OLD);
    write(&folder, NEW);
    abandon(&folder, "rack1").expect("the backup is whole");
    assert!(has(&folder, OLD));
    let mut others = fs::read_dir(&folder).expect("a readable folder").flatten();
    let aside = others.find(|it| it.file_name() != DATA).expect("a second folder").path();
    assert_eq!(fs::read_to_string(aside.join(STORE)).expect("a store"), "new");
}

#[test]
fn what_an_abandoned_machine_returns_late_never_counts() {
    let (_dir, folder) = sent_with(OLD);
    abandon(&folder, "rack1").expect("the backup is whole");
    assert!(has(&folder, OLD));
    give_back(&folder, NEW);
    send(&folder, "rack1", |_| Ok(())).expect("a writable directory");
    assert!(is_held_by(&folder, "rack1"));
}

#[test]
fn an_archive_with_a_link_or_another_file_is_refused() {
    let (dir, folder) = peer_with(OLD);
    let path = dir.path().join("peer.tar");
    for (name, kind) in
        [("node.toml", tar::EntryType::Regular), ("data/key", tar::EntryType::Symlink)]
    {
        let mut archive = tar::Builder::new(File::create(&path).expect("a new file"));
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(0);
        archive.append_data(&mut header, name, io::empty()).expect("a writable file");
        drop(archive);
        let error = unpack(&path, &folder, &folder).expect_err(name).to_string();
        assert!(error.ends_with(&format!("\"{name}\" is not a file of a node")), "{error}");
        assert!(has(&folder, OLD));
    }
}
