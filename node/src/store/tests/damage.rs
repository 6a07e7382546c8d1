//! After damage that no crash can leave, a store has all its commits or reports the damage. These
//! stores are opened as large ones are, so each page is checked only when it is read.

use synod_machine::Rng;

use super::crash::Workload;
use super::disk::{Disk, Image};
use super::{key, rng};
use crate::store::{Store, StoreError, Write};

/// The disks of a store that was closed, and of one whose process was killed.
fn images(workload: &Workload) -> [Image; 2] {
    let disk = Disk::new(Image::default());
    let store = disk.open().expect("an empty disk becomes a store");
    let (early, late) = workload.commits.split_at(workload.commits.len() - 4);
    early.iter().for_each(|writes| store.commit(writes).expect("committed"));
    // No checkpoint is under way when the disk is copied, and the log has the last commits.
    store.writer().write_through(&[]).expect("written");
    late.iter().for_each(|writes| store.commit(writes).expect("committed"));
    let killed = disk.image();
    drop(store);
    [disk.image(), killed]
}

/// Damages one file, whose `used` bytes are not zero. Returns what it has done.
fn damage(image: &mut Image, file: usize, used: &[usize], rng: &mut Rng) -> String {
    let mut below = |bound: usize| rng.below(bound as u64) as usize;
    let image = &mut image[file];
    // Most bytes of a file are unused, and most of the others belong to a few large records.
    let bound = [used.len(), used.len().min(200), used.len().min(3_000)][below(3)];
    let place = if below(4) == 0 { below(image.len()) } else { used[below(bound)] };
    if below(3) > 0 {
        let bit = 8 * place + below(8);
        image.flip(bit);
        return format!("bit {bit} of file {file} is flipped");
    }
    let step = [1, 4_096, 128 << 10][below(3)];
    let len = place / step * step;
    // An empty file is refused before it is opened, and this disk would take it for a new one.
    let len = if file == 0 { len.max(1) } else { len };
    image.set_len(len);
    format!("file {file} is cut to {len} bytes")
}

/// Reads everything that the workload has written, and panics at a wrong answer.
fn read_all(store: &Store, workload: &Workload, context: &str) -> Result<(), StoreError> {
    let (records, index) = workload.contents.last().expect("there is an empty beginning");
    for write in workload.commits.iter().flatten() {
        if let Write::Put { key, .. } = write {
            assert!(store.get(key)?.as_ref() == records.get(key), "{context}: {key:?} is wrong");
        }
    }
    for ((tx, block), position) in index {
        assert_eq!(store.tx_blocks(tx)?, [(*block, *position)], "{context}");
    }
    Ok(())
}

#[test]
fn after_a_cut_or_a_flipped_bit_a_store_has_everything_or_names_the_file() {
    let workload = Workload::new(4, 19);
    let mut refused_at_open = 0;
    let mut refused_later = 0;
    let mut whole = 0;
    for (image, file_count) in images(&workload).into_iter().zip([1, 3]) {
        let used = image.each_ref().map(|file| file.used_bytes());
        for seed in 0..600 {
            let file = seed as usize % file_count;
            let mut image = image.clone();
            let damage = damage(&mut image, file, &used[file], &mut rng(seed));
            let context = format!("seed {seed} of {file_count} files: {damage}");
            let mut is_open = false;
            let result = Disk::new(image).open().and_then(|store| {
                is_open = true;
                // New records must not take the place of those that were cut off.
                let filler = Write::Put { key: key(0x90, 1), bytes: vec![9; 100_000] };
                store.writer().write_through(&[filler])?;
                read_all(&store, &workload, &context).inspect_err(|_| {
                    assert!(store.damage().is_some(), "{context}: the damage is forgotten");
                })
            });
            match result {
                Ok(()) => whole += 1,
                Err(StoreError::LogDamaged { file: log, .. }) if log + 1 == file => {
                    refused_at_open += 1;
                }
                Err(StoreError::Corrupt(_)) if file == 0 && is_open => refused_later += 1,
                Err(StoreError::Corrupt(_)) if file == 0 => refused_at_open += 1,
                Err(error) => panic!("{context}: {error:?}"),
            }
        }
    }
    let counts = [refused_at_open, refused_later, whole];
    assert!(counts.iter().all(|count| *count >= 20), "the cases are one-sided: {counts:?}");
}
